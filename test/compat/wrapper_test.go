package compat

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/node"
	"github.com/msgpath/msgpath/relay"
)

// signedTopicWrapper is a user's Backend that calls inspect for each selected row of the topic "signed". It was written
// for releases without Selection.WithTopic, in which a row with a topic has a message. Do not adapt it to later ones.
type signedTopicWrapper struct {
	archive.Backend
	inspect func(*archive.Row)
}

func (w signedTopicWrapper) Select(ctx context.Context, s archive.Selection) ([]archive.Row, error) {
	rows, err := w.Backend.Select(ctx, s)
	for i := range rows {
		if rows[i].Topic == "signed" {
			w.inspect(&rows[i])
		}
	}
	return rows, err
}

// A node with store sync calls TopicsOf as it starts, and does not sync a message whose topic is not found.
func TestWrapperMayExpectMessageWithTopic(t *testing.T) {
	signature := []byte("sig:")
	for name, inspect := range map[string]func(*archive.Row){
		"marks a row without a message as damaged": func(r *archive.Row) {
			r.Damaged = !bytes.HasPrefix(r.Message.GetPayload(), signature)
		},
		"panics on a row without a message": func(r *archive.Row) {
			r.Damaged = !bytes.HasPrefix(r.Message.Payload, signature)
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := signedTopicWrapper{archive.NewMemory(), inspect}
			topics := []string{"plain", "signed"}
			var keys []message.Key
			for i, topic := range topics {
				m := &pb.WakuMessage{Payload: signature, ContentTopic: "c", Timestamp: new(int64(i))}
				row := archivetest.NewRow(topic, m)
				if _, err := b.Insert(t.Context(), []archive.Row{row}); err != nil {
					t.Fatal(err)
				}
				keys = append(keys, row.Key)
			}
			a, err := archive.New(b, archive.Options{})
			if err != nil {
				t.Fatal(err)
			}
			defer a.Close()
			if got, err := a.TopicsOf(t.Context(), keys, topics); err != nil || !slices.Equal(got, topics) {
				t.Errorf("got the topics %q, %v, want %q", got, err, topics)
			}
		})
	}
}

// runNode runs a node on b until the test ends. It returns the error of a node that does not start.
func runNode(t *testing.T, b archive.Backend, o node.Options) (*node.Node, error) {
	t.Helper()
	o.Listen = []string{"/ip4/127.0.0.1/tcp/0"}
	o.Backend = func(context.Context) (archive.Backend, error) { return b, nil }
	n, err := node.New(o)
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- n.Run(context.Background()) }()
	select {
	case err := <-ended:
		return nil, err
	case <-n.Ready():
	}
	t.Cleanup(func() {
		if err := errors.Join(n.Close(), <-ended); err != nil {
			t.Error(err)
		}
	})
	return n, nil
}

// callRecorder is a backend that records which of the methods below were called.
type callRecorder struct {
	*archive.Memory
	shared bool
	called sync.Map // the keys are the methods' names
}

func (r *callRecorder) record(method string) error {
	r.called.Store(method, true)
	return nil
}

func (r *callRecorder) Shared() bool                     { return r.shared }
func (r *callRecorder) Checkpoint(context.Context) error { return r.record("Checkpoint") }
func (r *callRecorder) Recount(context.Context) error    { return r.record("Recount") }
func (r *callRecorder) Ready() error                     { return r.record("Ready") }

func (r *callRecorder) Join(context.Context, message.Algorithm, archive.Retention) error {
	return r.record("Join")
}

func (r *callRecorder) MayPrune(context.Context) (time.Duration, error) {
	return 0, r.record("MayPrune")
}

// unwrappable is a user's wrapper with a method that msgpath does not know.
type unwrappable struct{ archive.Backend }

func (w unwrappable) Unwrap() archive.Backend { return w.Backend }

// A node reaches the methods of a backend through wrappers that do not mention them. It calls Join only on a shared
// backend. TestConfirmNeedsFsync in package node covers Fsync.
func TestWrapperKeepsMethodsOfItsBackend(t *testing.T) {
	for name, shared := range map[string]bool{"shared": true, "not shared": false} {
		t.Run(name, func(t *testing.T) {
			inner := &callRecorder{Memory: archive.NewMemory(), shared: shared}
			wrapper := &struct{ archive.Backend }{unwrappable{inner}}
			n, err := runNode(t, wrapper, node.Options{Retention: archive.Retention{Count: 1}})
			if err != nil {
				t.Fatal(err)
			}
			a := n.Archive()
			if err := errors.Join(a.Prune(t.Context()), a.Checkpoint(t.Context()), a.Ready()); err != nil {
				t.Fatal(err)
			}
			wantCalled := map[string]bool{"Checkpoint": true, "Ready": true, "Recount": true, "MayPrune": true, "Join": shared}
			for method, want := range wantCalled {
				if _, got := inner.called.Load(method); got != want {
					t.Errorf("%s was called: %v, want %v", method, got, want)
				}
			}
		})
	}
}

// tenantWrapper is a user's Backend that stores each topic with a prefix. A stored row matches its hash only after the
// prefix is removed.
type tenantWrapper struct{ archive.Backend }

const tenantPrefix = "tenant:"

func (w tenantWrapper) Insert(ctx context.Context, rows []archive.Row) ([]bool, error) {
	rows = slices.Clone(rows)
	for i := range rows {
		rows[i].Topic = tenantPrefix + rows[i].Topic
	}
	return w.Backend.Insert(ctx, rows)
}

func (w tenantWrapper) Select(ctx context.Context, s archive.Selection) ([]archive.Row, error) {
	if s.Topic != "" {
		s.Topic = tenantPrefix + s.Topic
	}
	rows, err := w.Backend.Select(ctx, s)
	for i := range rows {
		rows[i].Topic = strings.TrimPrefix(rows[i].Topic, tenantPrefix)
	}
	return rows, err
}

// Under another hash algorithm, a node would store each message a second time.
func TestHashIsCheckedThroughWrapper(t *testing.T) {
	for name, shared := range map[string]bool{"shared": true, "not shared": false} {
		t.Run(name, func(t *testing.T) {
			b := tenantWrapper{&callRecorder{Memory: archive.NewMemory(), shared: shared}}
			if _, err := b.Insert(t.Context(), []archive.Row{archivetest.Numbered(1, 1, 8)}); err != nil {
				t.Fatal(err)
			}
			_, err := runNode(t, b, node.Options{Relay: relay.Options{Hash: message.WakuSHA256}})
			if want := "use --hash blake3"; err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got the error %v, want one with %q", err, want)
			}
		})
	}
}
