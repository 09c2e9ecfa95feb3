package node

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/relay"
)

// An outbox may publish a message long after its timestamp, so PublishBytes must not affect the time reported to peers.
func TestRepublishedMessageDoesNotShiftPeerTime(t *testing.T) {
	delivered := make(keyChan, 1)
	o := options(shard0)
	o.Relay.AllowNoPeers, o.Relay.Stages = true, []relay.Stage{delivered.stage}
	n := run(t, o)
	data, err := proto.Marshal(aheadBy(0, -time.Hour))
	if err == nil {
		_, err = n.Relay().PublishBytes(p2ptest.Deadline(t), shard0, data)
	}
	if err != nil {
		t.Fatal(err)
	}
	delivered.take(t, 1)
	if behind := time.Since(n.clock.ReportedTime()); behind > time.Minute {
		t.Errorf("the node tells its peers a time that is %v behind", behind)
	}
}
