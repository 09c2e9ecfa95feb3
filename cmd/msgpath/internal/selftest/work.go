package selftest

import (
	"bytes"
	"fmt"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/bench"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/judge/event"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/relay"
)

// A work is an operation that a mutant adds to a node, such as one more decode. Its function do performs the operation
// on a message's wire bytes, and counts it under the given call site.
type work struct {
	kind event.Kind
	do   func(counts counters.Set, site counters.Site, wire []byte)
}

// sink keeps the compiler from optimising the extra work away.
var sink atomic.Int64

var extraWork = []work{
	{event.Decode, func(counts counters.Set, site counters.Site, wire []byte) {
		m, err := message.Copying.Decode(wire)
		if counters.Enabled {
			counters.Decode(counts, site, len(wire))
		}
		consume(len(m.GetPayload()), err)
	}},
	{event.Hash, func(counts counters.Set, site counters.Site, wire []byte) {
		m, err := message.Aliasing.Decode(wire) //msgpath:uncounted the decode only makes what is hashed; the mutant is one hash
		sum := message.Blake3.Sum(bench.PubsubTopic, m)
		if counters.Enabled {
			counters.Hash(counts, site, len(m.GetPayload()))
		}
		consume(int(sum[0]), err)
	}},
	{event.IDHash, func(counts counters.Set, site counters.Site, wire []byte) {
		id := relay.GossipID(bench.PubsubTopic, wire)
		if counters.Enabled {
			counters.IDHash(counts, site, len(wire))
		}
		consume(len(id), nil)
	}},
	{event.Encode, func(counts counters.Set, site counters.Site, wire []byte) {
		var m pb.WakuMessage
		err := proto.Unmarshal(wire, &m) //msgpath:uncounted the decode only makes what is encoded; the mutant is one encode
		encoded, encodeErr := proto.Marshal(&m)
		if counters.Enabled {
			counters.Encode(counts, site, len(encoded))
		}
		consume(len(encoded), err)
		consume(0, encodeErr)
	}},
	{event.Copy, func(counts counters.Set, site counters.Site, wire []byte) {
		copied := bytes.Clone(wire)
		if counters.Enabled {
			counters.Copy(counts, site, len(copied))
		}
		consume(len(copied), nil)
	}},
}

// consume adds n, which depends on the result of some work, to sink. It panics if the work failed.
func consume(n int, err error) {
	if err != nil {
		panic(fmt.Sprintf("selftest: work on a message of the workload: %v", err))
	}
	sink.Add(int64(n))
}
