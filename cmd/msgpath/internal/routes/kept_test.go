//go:build msgpathcounters

package routes

import (
	"bytes"
	"context"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/relay"
	"github.com/msgpath/msgpath/verdict"
)

// A holder is the state of a stage.
type holder struct {
	fields     map[string][]byte // by content topic
	messages   []*pb.WakuMessage
	timestamps []*int64
}

var earlierBuffers sync.Pool

// payloadsByPrefix outlives the runs of a route, so a later run's message must not replace an earlier one.
var payloadsByPrefix = make(map[[8]byte][]byte)

func TestKeptPayloads(t *testing.T) {
	for name, tc := range map[string]struct {
		hold func(*holder, *pb.WakuMessage)
		want float64
	}{
		"the content topic":      {func(h *holder, m *pb.WakuMessage) { h.fields[m.ContentTopic] = nil }, 0},
		"a part of the payload":  {func(h *holder, m *pb.WakuMessage) { h.fields[m.ContentTopic] = m.Payload[:1] }, 1},
		"meta, which half have":  {func(h *holder, m *pb.WakuMessage) { h.fields[m.ContentTopic] = m.Meta }, 0.5},
		"a clone of a long part": {func(h *holder, m *pb.WakuMessage) { h.fields[m.ContentTopic] = bytes.Clone(m.Payload[:1000]) }, 0},
		"a pointer field":        {func(h *holder, m *pb.WakuMessage) { h.timestamps = append(h.timestamps, m.Timestamp) }, 1},
		"a package's map":        {func(_ *holder, m *pb.WakuMessage) { payloadsByPrefix[[8]byte(m.Payload)] = m.Payload }, 1},
		"the last messages": {func(h *holder, m *pb.WakuMessage) {
			h.messages = append(h.messages, m)
			h.messages = slices.Delete(h.messages, 0, max(0, len(h.messages)-maxBoundedMessages))
		}, 0},
		"a short timer": {func(_ *holder, m *pb.WakuMessage) { time.AfterFunc(releaseDelay, func() { runtime.KeepAlive(m) }) }, 0},
		"a long timer":  {func(_ *holder, m *pb.WakuMessage) { time.AfterFunc(time.Minute, func() { runtime.KeepAlive(m) }) }, 1},
	} {
		t.Run(name, func(t *testing.T) {
			// The buffers that an earlier run has left in a pool are freed meanwhile, which must not hide any kept ones.
			for range numMessages {
				earlierBuffers.Put(new([largePayload]byte))
			}
			defer clear(payloadsByPrefix)
			var r verdict.Record
			addKept(t, &r, new(newRun("any/100kB")), func(n *network) {
				h := &holder{fields: make(map[string][]byte)}
				o := defaultNode("")
				o.Relay.Stages = []relay.Stage{func(_ context.Context, env *message.Envelope) error {
					tc.hold(h, env.Decoded())
					return nil
				}}
				publisher := n.start("publisher", defaultNode(""))
				n.connect(publisher, n.start("holder", o))
				n.publish(publisher)
			})
			var got float64
			for _, fact := range r.Facts {
				got += fact.Count
			}
			if got != tc.want {
				t.Errorf("got %v kept payloads for each message, want %v", got, tc.want)
			}
		})
	}
}

func TestStoppedTimerKeepsNothing(t *testing.T) {
	kept := keptBy(t, func(n *network) {
		var timers []*time.Timer
		for _, m := range n.messages {
			timers = append(timers, time.AfterFunc(time.Minute, func() { runtime.KeepAlive(m) }))
		}
		// Go soon removes a stopped timer if it is the first or the last one in its heap.
		time.AfterFunc(time.Minute-time.Second, func() {})
		for range 100 {
			time.AfterFunc(time.Hour, func() {})
		}
		for _, timer := range timers {
			timer.Stop()
		}
	}, numMessages)
	if kept != 0 {
		t.Errorf("stopped timers keep %d payloads", kept)
	}
}
