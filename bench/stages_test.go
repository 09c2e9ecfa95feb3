package bench

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/node"
	"github.com/msgpath/msgpath/relay"
)

type slowStage struct{ finished atomic.Int64 }

func (s *slowStage) run() {
	time.Sleep(time.Second)
	s.finished.Add(1)
}

// slowInbox is a node.Delivery whose Handles is slow. A node calls Handles after it has archived a message.
type slowInbox struct {
	node.Delivery
	stage *slowStage
}

func (s slowInbox) Handles(string) bool {
	s.stage.run()
	return false
}

func (slowInbox) Format() message.Format { return message.Format{Hash: message.WakuSHA256} }

func (slowInbox) Since() time.Time { return time.Time{} }

func (slowInbox) History() delivery.History { return delivery.HistoryAuto }

func (slowInbox) Run(ctx context.Context, _ delivery.Publisher) error {
	<-ctx.Done()
	return nil
}

// startMicro starts a single-node target with one message ready to publish, and waits until the node is idle.
func startMicro(t *testing.T, o NodeOptions) *nodesTarget {
	t.Helper()
	o.Archive = "memory"
	target := newMicro(o).(*nodesTarget)
	t.Cleanup(func() { _ = target.Close() })
	m := &pb.WakuMessage{Payload: []byte("payload"), ContentTopic: "/a/1/b/c", Timestamp: new(time.Now().UnixNano())}
	if err := target.Start(t.Context(), []*pb.WakuMessage{m}); err != nil {
		t.Fatal(err)
	}
	time.Sleep(10 * time.Second) // lets an inbox finish its initial scan of the archive
	return target
}

func expectNodesWaitsFor(t *testing.T, target Target, stage *slowStage) {
	t.Helper()
	stage.finished.Store(0)
	if err := newDriver(target, 1, 1).drive(t.Context(), 0, 1); err != nil {
		t.Fatal(err)
	}
	if _, err := target.Nodes(t.Context()); err != nil || stage.finished.Load() != 1 {
		t.Errorf("the counters were read when the stage had finished %d messages, want 1; error %v", stage.finished.Load(), err)
	}
}

func TestCountersAreReadAfterTheStagesOfTheArchive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stage := new(slowStage)
		base := node.Options{Relay: relay.Options{Network: relay.NetworkWaku}, Delivery: slowInbox{stage: stage}}
		expectNodesWaitsFor(t, startMicro(t, NodeOptions{Base: base, Hash: message.WakuSHA256}), stage)
	})
}

func TestCountersAreReadAfterTheStagesOfTheApplication(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stage := new(slowStage)
		target := startMicro(t, NodeOptions{})
		target.commits.report = func(d Delivery) {
			target.recordArrival(0, d)
			stage.run()
		}
		expectNodesWaitsFor(t, target, stage)
	})
}

func TestHungStageIsAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		target := startMicro(t, NodeOptions{})
		target.commits.report = func(d Delivery) {
			target.recordArrival(0, d)
			<-t.Context().Done()
		}
		if err := newDriver(target, 1, 1).drive(t.Context(), 0, 1); err != nil {
			t.Fatal(err)
		}
		if _, err := target.Nodes(t.Context()); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want %v", err, context.DeadlineExceeded)
		}
	})
}
