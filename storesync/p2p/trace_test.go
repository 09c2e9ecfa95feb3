package p2p

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/multiformats/go-varint"

	"github.com/msgpath/msgpath/internal/p2p/slowlink"
	"github.com/msgpath/msgpath/internal/testutil/golden"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
)

// recorder notes what either side writes, in the order in which it is written.
type recorder struct {
	mu    sync.Mutex
	turns []turn
}

// A turn is a run of consecutive writes by one side.
type turn struct {
	by    Side
	bytes []byte
}

func (r *recorder) write(by Side, b []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := len(r.turns); n == 0 || r.turns[n-1].by != by {
		r.turns = append(r.turns, turn{by: by})
	}
	last := &r.turns[len(r.turns)-1]
	last.bytes = append(last.bytes, b...)
}

// recordedConn is one end of a stream whose writes are recorded.
type recordedConn struct {
	duplexPipe
	by     Side
	rec    *recorder
	change func([]byte) []byte // if set, rewrites the bytes of each write
}

func (c recordedConn) Write(b []byte) (int, error) {
	out := b
	if c.change != nil {
		out = c.change(bytes.Clone(b))
	}
	c.rec.write(c.by, out)
	if _, err := c.duplexPipe.Write(out); err != nil {
		return 0, err
	}
	return len(b), nil
}

// One side's frameBytes limits the frames of both sides, except for messages and scopes. That holds even if one store
// has 5000 messages and the other none (amethyst PR#3871).
func TestFrameLimit(t *testing.T) {
	for _, empty := range []Side{Began, Answered} {
		for _, small := range []Side{Began, Answered} {
			t.Run(fmt.Sprint(empty, " empty, ", small, " limited"), func(t *testing.T) {
				stores := [numSides]*memStore{storeOf(0, 5000), storeOf(0, 5000)}
				stores[empty] = newStore()
				var o [numSides]Options
				o[small].frameBytes = minFrameBytes
				ctx, cancel := context.WithTimeout(p2ptest.Deadline(t), time.Hour)
				defer cancel()
				a, b := pipeSyncer(t, stores[Began], o[Began]), pipeSyncer(t, stores[Answered], o[Answered])
				began, answered, rec := syncOverPipe(ctx, a, b, nil, Began)
				if began.err != nil || answered.err != nil {
					t.Fatal(began.err, answered.err)
				}
				expectSame(t, stores[Began], stores[Answered])
				longest := 0
				rec.frames(t, func(_ Side, k kind, body []byte) {
					if k != kindMessage {
						longest = max(longest, kindSize+len(body))
					}
				})
				if longest > minFrameBytes || longest < 1000 {
					t.Errorf("the longest frame has %d bytes, limit %d", longest, minFrameBytes)
				}
			})
		}
	}
}

type sideResult struct {
	Report
	err error
}

// syncOverPipe runs a session from a to b in memory. If change is set, it rewrites each write of changedSide.
func syncOverPipe(ctx context.Context, a, b *Syncer, change func([]byte) []byte, changedSide Side) (began, answered sideResult, rec *recorder) {
	rec = new(recorder)
	near, far := pipeOver(slowlink.Link{})
	ends := [numSides]recordedConn{{near, Began, rec, nil}, {far, Answered, rec, nil}}
	ends[changedSide].change = change
	namesTopics := a.store.Topics != nil && b.store.Topics != nil
	sa := &session{Syncer: a, peer: "b", peerSendsTopics: namesTopics}
	sb := &session{Syncer: b, peer: "a", peerSendsTopics: namesTopics}
	var talking sync.WaitGroup
	talking.Go(func() { began.err = sa.runProtocol(ctx, ends[Began], Began); near.Close() })
	talking.Go(func() { answered.err = sb.runProtocol(ctx, ends[Answered], Answered); far.Close() })
	talking.Wait()
	a.countSession(sa, Began, began.err)
	b.countSession(sb, Answered, answered.err)
	began.Report, answered.Report = sa.report, sb.report
	return began, answered, rec
}

// TestTrace compares the frames and reports of whole sessions with golden files.
func TestTrace(t *testing.T) {
	refusing := storeOf(0, 0)
	refusing.accept = func(*message.Envelope) (bool, error) { return false, ErrRefused }
	for _, c := range []struct {
		name   string
		a, b   *memStore
		oa, ob Options
	}{
		{"both_ways", storeOf(0, 4), storeOf(2, 7), Options{}, Options{}},
		{"equal", storeOf(0, 40), storeOf(0, 40), Options{}, Options{}},
		{"batches", storeOf(0, 5), storeOf(5, 10), Options{batch: 2}, Options{}},
		{"enough", storeOf(0, 6), storeOf(6, 12), Options{serveMessages: 3}, Options{serveMessages: 4, ask: 2}},
		{"refused", storeOf(0, 2), refusing, Options{}, Options{}},
		{"topics", newStore().join("a", "b").fill("a", 0, 2).fill("b", 0, 2), newStore().join("b", "c").fill("b", 1, 3).fill("c", 0, 2), Options{}, Options{}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { // the fake clock makes timestamps reproducible
				ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
				defer cancel()
				a, b := pipeSyncer(t, c.a, c.oa), pipeSyncer(t, c.b, c.ob)
				began, answered, rec := syncOverPipe(ctx, a, b, nil, Began)
				out := rec.text(t)
				fmt.Fprintf(out, "began:    %s\nanswered: %s\n", began, answered)
				golden.Equal(t, "testdata/"+c.name+".trace", out.Bytes())
			})
		})
	}
}

func (r sideResult) String() string {
	return fmt.Sprintf("%v, rounds %d, have %d, need %d, received %d, refused %d, absent %d, served %d, more %v, bytes in %d, out %d",
		outcome(r.Report, r.err), r.Rounds, r.Have, r.Need, r.Received, r.Refused, r.Absent, r.Served, r.More, r.BytesIn, r.BytesOut)
}

func (r *recorder) text(t *testing.T) *bytes.Buffer {
	t.Helper()
	out := new(bytes.Buffer)
	r.frames(t, func(by Side, k kind, body []byte) {
		fmt.Fprintf(out, "%-8v %4d bytes  %v %s\n", by, kindSize+len(body), k, bodyText(k, body))
	})
	return out
}

// frames calls visit for each recorded frame. Both sides write at once during a transfer, so a frame may span turns.
func (r *recorder) frames(t *testing.T, visit func(Side, kind, []byte)) {
	t.Helper()
	var unread [numSides][]byte
	for _, turn := range r.turns {
		rest := append(unread[turn.by], turn.bytes...)
		for {
			n, size, err := varint.FromUvarint(rest)
			if err != nil || n == 0 || int(n) > len(rest)-size {
				break
			}
			visit(turn.by, kind(rest[size]), rest[size+kindSize:size+int(n)])
			rest = rest[size+int(n):]
		}
		unread[turn.by] = rest
	}
	for by, rest := range unread {
		if len(rest) > 0 {
			t.Fatalf("%v wrote no frame: %x", Side(by), rest)
		}
	}
}

func bodyText(k kind, body []byte) string {
	switch k {
	case kindHello:
		terms, err := parseTerms(body)
		return fmt.Sprintf("%+v%s", terms, errText(err))
	case kindScope:
		s, err := parseScope(body)
		return fmt.Sprintf("cut %d, mark from %d to %d, topics %x%s", s.cut, s.mark.floor, s.mark.cut, s.topics, errText(err))
	case kindWant, kindOffer:
		ids, err := parseIDs(body, len(body))
		text := fmt.Sprintf("%d ids", len(ids))
		for _, id := range ids {
			text += fmt.Sprintf(" %x", id[:3])
		}
		return fmt.Sprint(text, errText(err))
	case kindMessage:
		topic, data, err := parseMessage(body)
		return fmt.Sprintf("%s, %d bytes%s", topic, len(data), errText(err))
	case kindAbsent:
		return [...]string{"not here", "too large", "later"}[body[0]]
	case kindDecline:
		return fmt.Sprintf("%q", body)
	}
	return fmt.Sprintf("%d bytes", len(body))
}

func errText(err error) string {
	if err == nil {
		return ""
	}
	return ": " + err.Error()
}
