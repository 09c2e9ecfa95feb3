package p2p

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"math"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

// If the responder breaks the protocol, the session ends with an error that names the violation. The fault is counted,
// the peer is shunned (banned for shunTime), and no unrequested message is accepted.
func TestHostileResponder(t *testing.T) {
	have := storeOf(0, 5)
	unwanted := map[string]bool{"another message": true, "unasked message": true, "same hash, other time": true}
	for name, c := range map[string]struct {
		play func(w *wire)
		want string
	}{
		"another message": {func(w *wire) {
			answerRounds(t, w, have)
			_ = w.write(kindMessage, messageFrame(t, topic, numbered(99))...)
		}, "another message"},
		"another topic": {func(w *wire) {
			answerRounds(t, w, have)
			_ = w.write(kindMessage, messageFrame(t, "/waku/2/rs/0/9", have.messages[have.keys()[0].Hash])...)
		}, "another message"},
		"garbage": {func(w *wire) {
			answerRounds(t, w, have)
			_ = w.write(kindMessage, []byte{byte(len(topic))}, []byte(topic), []byte("\xff\xff\xff"))
		}, "message"},
		"topic without an end": {func(w *wire) {
			answerRounds(t, w, have)
			_ = w.write(kindMessage, []byte{100, 'a'})
		}, "topic: 100 bytes wanted"},
		"unasked message": {func(w *wire) {
			answerHello(t, w)
			_ = w.write(kindMessage, messageFrame(t, topic, numbered(0))...)
		}, "unasked message"},
		"endless messages": {func(w *wire) {
			answerRounds(t, w, have)
			for range 1000 {
				for _, k := range have.keys() {
					if w.write(kindMessage, messageFrame(t, topic, have.messages[k.Hash])...) != nil || w.flush() != nil {
						return
					}
				}
			}
		}, "unasked message"},
		"huge frame": {func(w *wire) {
			_, _ = w.expect(kindHello, maxHelloBytes)
			_, _ = w.out.Write(binary.AppendUvarint(nil, math.MaxInt64))
		}, "want 1 to"},
		"length without an end": {func(w *wire) {
			_, _ = w.expect(kindHello, maxHelloBytes)
			_, _ = w.out.Write(bytes.Repeat([]byte{0x80}, 20))
		}, "length of a frame"},
		"empty frame": {func(w *wire) {
			_, _ = w.expect(kindHello, maxHelloBytes)
			_, _ = w.out.Write([]byte{0})
		}, "frame of 0 bytes"},
		"malformed hello": {func(w *wire) {
			_, _ = w.expect(kindHello, maxHelloBytes)
			_ = w.write(kindHello, []byte{version, 200})
		}, "hello"},
		"wider range": {func(w *wire) {
			_, _ = w.expect(kindHello, maxHelloBytes)
			mine := defaultTerms()
			mine.to = math.MaxInt64
			_ = w.write(kindHello, mine.encode())
		}, "range"},
		"another hash": {func(w *wire) {
			_, _ = w.expect(kindHello, maxHelloBytes)
			mine := defaultTerms()
			mine.hash = "md5"
			_ = w.write(kindHello, mine.encode())
		}, "md5"},
		"malformed Negentropy": {func(w *wire) {
			answerHello(t, w)
			_ = w.write(kindReconcile, []byte{0x61, 0, 0, 3})
		}, "malformed frame"},
		"huge claim": {func(w *wire) {
			answerHello(t, w)
			_ = w.write(kindReconcile, []byte{0x61, 0, 0, 2, 0x82, 0x80, 0x80, 0x00})
		}, "4194304 ids"},
		"an unknown kind": {func(w *wire) {
			answerHello(t, w)
			_ = w.write(kind(77))
		}, "kind(77)"},
		"a malformed absence": {func(w *wire) {
			answerRounds(t, w, have)
			_ = w.write(kindAbsent, []byte{77})
		}, "absence"},
	} {
		t.Run(name, func(t *testing.T) {
			now := time.Now()
			a, h := start(t, newStore(), Options{now: func() time.Time { return now }}), newHostile(t)
			h.answer(func(w *wire, _ network.Stream) { c.play(w); _ = w.flush(); _, _, _ = w.read(1 << 20) })
			p2ptest.Connect(t, a.host, h.host)
			_, err := a.Sync(p2ptest.Deadline(t), h.host.ID())
			if !errors.Is(err, ErrFault) || !strings.Contains(err.Error(), c.want) {
				t.Fatalf("sync: %v, want a fault that tells of %q", err, c.want)
			}
			s := a.Stats()
			if s.Sessions[Began][Faulted] != 1 || s.Pending != 0 || len(a.ledger.pendingSlots) != 0 {
				t.Errorf("stats %+v, %d claims left", s, len(a.ledger.pendingSlots))
			}
			if (s.Unwanted > 0) != (unwanted[name] || errors.Is(err, errUnasked) || errors.Is(err, errWrongMessage)) {
				t.Errorf("%d unwanted", s.Unwanted)
			}
			for _, id := range a.accepted() {
				if have.messages[id] == nil {
					t.Errorf("accepted %s", id)
				}
			}
			if !a.roster.shunned(h.host.ID()) {
				t.Error("the peer is not shunned")
			}
			if now = now.Add(defaults.shunTime); a.roster.shunned(h.host.ID()) {
				t.Error("the peer is shunned for ever")
			}
		})
	}
}

// answerHello acts as an honest responder until it has read the first Negentropy frame.
func answerHello(t *testing.T, w *wire) {
	body, err := w.expect(kindHello, maxHelloBytes)
	if err != nil {
		return
	}
	theirs, err := parseTerms(body)
	if err != nil {
		t.Error(err)
	}
	mine := defaultTerms()
	mine.from, mine.to = theirs.from, theirs.to
	_ = w.write(kindHello, mine.encode())
	_, _ = w.expect(kindReconcile, 1<<20)
}

// An initiator that breaks the protocol is counted and shunned too, and the offending message is not accepted.
func TestHostileInitiator(t *testing.T) {
	for name, c := range map[string]struct {
		play  func(w *wire)
		fault bool
	}{
		"no hello":                    {func(w *wire) { _ = w.write(kindWant) }, true},
		"range that ends first":       {func(w *wire) { b := defaultTerms(); b.from, b.to = 5, 4; _ = w.write(kindHello, b.encode()) }, true},
		"frames too small":            {func(w *wire) { b := defaultTerms(); b.maxFrameBytes = 100; _ = w.write(kindHello, b.encode()) }, true},
		"another version":             {func(w *wire) { b := defaultTerms(); b.version = 9; _ = w.write(kindHello, b.encode()) }, false},
		"a round after a want":        {func(w *wire) { greet(t, w); _ = w.write(kindWant); _ = w.write(kindReconcile, []byte{0x61}) }, true},
		"half an id":                  {func(w *wire) { greet(t, w); _ = w.write(kindWant, make([]byte, 40)) }, true},
		"too many ids":                {func(w *wire) { greet(t, w); _ = w.write(kindWant, make([]byte, 32*(defaults.batch+1))) }, true},
		"too many ids on offer":       {func(w *wire) { greet(t, w); _ = w.write(kindOffer, make([]byte, 32*(defaults.batch+1))) }, true},
		"a message that nobody asked": {func(w *wire) { greet(t, w); _ = w.write(kindMessage, messageFrame(t, topic, numbered(0))...) }, true},
		"another message than offered": {func(w *wire) {
			greet(t, w)
			id := hashOf(numbered(0))
			_ = w.write(kindOffer, id[:])
			_, _ = w.expect(kindWant, 1<<16)
			_ = w.write(kindMessage, messageFrame(t, topic, numbered(1))...)
		}, true},
		"a message out of the range": {func(w *wire) {
			greet(t, w)
			m := numbered(0)
			m.Timestamp = new(time.Now().Add(time.Hour).UnixNano())
			id := hashOf(m)
			_ = w.write(kindOffer, id[:])
			_, _ = w.expect(kindWant, 1<<16)
			_ = w.write(kindMessage, messageFrame(t, topic, m)...)
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				b, h := start(t, storeOf(10, 20), Options{}), newHostile(t)
				w, _ := h.open(b)
				c.play(w)
				_ = w.flush()
				_, _ = io.Copy(io.Discard, w.in) // until b ends the stream
				waitSessions(t, b)
				s := b.Stats()
				if got := s.Sessions[Answered][Faulted] == 1; got != c.fault {
					t.Errorf("fault %v, want %v: %+v", got, c.fault, s)
				}
				if len(b.accepted()) != 0 || len(b.ledger.pendingSlots) != 0 {
					t.Errorf("accepted %d, %d claims left", len(b.accepted()), len(b.ledger.pendingSlots))
				}
				if c.fault && !b.roster.shunned(h.host.ID()) {
					t.Error("the peer is not shunned")
				}
			})
		})
	}
}

// waitSessions waits until n has no running session.
func waitSessions(t testing.TB, n *node) {
	t.Helper()
	ended := make(chan struct{})
	go func() { n.sessions.Wait(); close(ended) }()
	select {
	case <-ended:
	case <-p2ptest.Deadline(t).Done():
		t.Fatal("the session does not end")
	}
}

// A stream that ends during a transfer is not a protocol violation. The session must release the messages that it had
// reserved, so that the next session fetches them (nwaku#3471).
func TestDroppedStream(t *testing.T) {
	have := storeOf(0, 100)
	a, h, b := start(t, newStore(), Options{}), newHostile(t), start(t, have, Options{})
	h.answer(func(w *wire, s network.Stream) {
		_, body := answerRounds(t, w, have)
		ids, err := parseIDs(body, defaults.batch)
		if err != nil || len(ids) < 10 {
			t.Errorf("asked for %d: %v", len(ids), err)
			return
		}
		for _, id := range ids[:10] {
			_ = w.write(kindMessage, messageFrame(t, topic, have.messages[id])...)
		}
		_, _ = w.out.Write([]byte{50, byte(kindMessage), 14}) // the start of an eleventh message
		_ = w.flush()
		_ = s.CloseWrite()
	})
	p2ptest.Connect(t, a.host, h.host)
	r, err := a.Sync(p2ptest.Deadline(t), h.host.ID())
	if !errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, ErrFault) || r.Received != 10 {
		t.Errorf("%+v, %v, want 10 received and the end of the stream", r, err)
	}
	if s := a.Stats(); s.Sessions[Began][Failed] != 1 || s.Pending != 0 || len(a.ledger.pendingSlots) != 0 || a.roster.shunned(h.host.ID()) {
		t.Errorf("stats %+v, %d claims left", s, len(a.ledger.pendingSlots))
	}
	a.sync(t, b)
	expectSame(t, a.memStore, b.memStore)
}

// A peer must not be able to block a message by stalling when asked for it. A concurrent session with an honest peer
// skips that message, so it must set Report.More to get a retry, even for an old message.
func TestStalledClaim(t *testing.T) {
	now := time.Now()
	o := Options{Range: time.Second, now: func() time.Time { return now }}
	have := storeOf(0, 3)                        // timestamps in 1970, far older than Range
	for _, begins := range []bool{true, false} { // whether node a or its honest peer b initiates
		a, h, b := start(t, newStore(), o), newHostile(t), start(t, storeOf(0, 3), o)
		asked, release := make(chan struct{}), make(chan struct{})
		h.answer(func(w *wire, s network.Stream) {
			answerRounds(t, w, have)
			close(asked)
			<-release
			_ = s.Reset()
		})
		p2ptest.Connect(t, a.host, h.host)
		stalled := make(chan error, 1)
		go func() { _, err := a.Sync(p2ptest.Deadline(t), h.host.ID()); stalled <- err }()
		<-asked
		from, to := a, b
		if !begins {
			from, to = b, a
		}
		if r := from.syncNoWait(t, to); r.Received+r.Served != 0 || !r.More {
			t.Errorf("beside the claim: %+v, want nothing, and more to come", r)
		}
		close(release)
		if err := <-stalled; err == nil {
			t.Error("a session that the peer left worked")
		}
		waitSessions(t, to)
		if r := from.sync(t, to); r.More {
			t.Errorf("after the claim: %+v, want no more", r)
		}
		expectSame(t, a.memStore, b.memStore)
	}
}

// A transfer that the peer declines does not count as done: the next session retries it (nwaku#3471).
func TestRefusedTransfer(t *testing.T) {
	have := storeOf(0, 3)
	a, h := start(t, newStore(), Options{}), newHostile(t)
	h.answer(func(w *wire, _ network.Stream) {
		if k, ids := answerRounds(t, w, have); k != kindWant || len(ids) != 3*idSize {
			t.Errorf("got %v of %d bytes, want a request for all 3 messages", k, len(ids))
		}
		_ = w.write(kindDecline, []byte("unwanted peer"))
		_ = w.flush()
		_, _, _ = w.read(1 << 10)
	})
	p2ptest.Connect(t, a.host, h.host)
	for range 2 {
		r, err := a.Sync(p2ptest.Deadline(t), h.host.ID())
		if err == nil || r.Need != 3 {
			t.Errorf("%+v, %v, want 3 needed and an error", r, err)
		}
	}
}

// The per-frame timeout ends a session whose peer stops reading, stays silent or trickles bytes. sessionTime ends one
// whose peer always answers just in time.
func TestSlowPeers(t *testing.T) {
	large := newStore()
	for i := range 64 {
		m := numbered(i)
		m.Payload = make([]byte, 100_000)
		large.put(m)
	}
	for name, c := range map[string]struct {
		play func(w *wire, far duplexPipe)
		o    Options
		took time.Duration
	}{
		"says nothing": {func(*wire, duplexPipe) {}, Options{}, idleTimeout},
		"drips": {func(_ *wire, far duplexPipe) {
			for {
				if _, err := far.Write([]byte{0x81}); err != nil {
					return
				}
				time.Sleep(idleTimeout / 4)
			}
		}, Options{}, idleTimeout},
		"is silent after its hello": {func(w *wire, _ duplexPipe) {
			_ = w.write(kindHello, defaultTerms().encode())
			_, _ = w.expect(kindHello, maxHelloBytes)
		}, Options{}, defaults.StepTime},
		"does not read": {func(w *wire, _ duplexPipe) {
			_ = w.write(kindHello, defaultTerms().encode())
			_, _ = w.expect(kindHello, maxHelloBytes)
			var ids []message.Hash
			for _, k := range large.keys() {
				ids = append(ids, k.Hash)
			}
			_ = w.write(kindWant, appendIDs(nil, ids))
			_ = w.flush()
		}, Options{}, defaults.StepTime},
		"takes for ever": {func(w *wire, _ duplexPipe) {
			_ = w.write(kindHello, defaultTerms().encode())
			_, _ = w.expect(kindHello, maxHelloBytes)
			for {
				time.Sleep(defaults.StepTime / 2)
				if w.write(kindWant) != nil || w.flush() != nil {
					return
				}
			}
		}, Options{sessionTime: time.Minute}, time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				syncer := pipeSyncer(t, large, c.o)
				syncer.helloTimeout = 0
				near, far := pipe()
				var playing sync.WaitGroup
				playing.Go(func() { c.play(newWire(far, time.Hour, time.Now().Add(time.Hour)), far) })
				began := time.Now()
				ctx, cancel := context.WithTimeout(t.Context(), syncer.opts.sessionTime)
				defer cancel()
				err := (&session{Syncer: syncer, peer: "far"}).runProtocol(ctx, near, Answered)
				if took := time.Since(began); !errors.Is(err, os.ErrDeadlineExceeded) || took != c.took {
					t.Errorf("ended after %v with %v, want %v", took, err, c.took)
				}
				near.Close()
				far.Close()
				playing.Wait()
			})
		})
	}
}

// Peers that open a stream and send no complete frame take none of the Options.sessions slots.
func TestSilentStreams(t *testing.T) {
	a, b := start(t, newStore(), Options{}), start(t, storeOf(0, 3), Options{sessions: 2})
	for range 4 {
		w, _ := newHostile(t).open(b)
		_, _ = w.out.Write([]byte{0x80})
		_ = w.flush()
	}
	a.syncNoWait(t, b)
	expectSame(t, a.memStore, b.memStore)
}

// When all slots are taken, a new session evicts one whose peer is silent.
func TestSilentSessions(t *testing.T) {
	r := newRoster(Options{sessions: 2}.withDefaults())
	evicted := make(map[peer.ID]error)
	begin := func(p peer.ID, idle time.Duration) error {
		if err := r.acceptSession(p); err != nil {
			t.Fatal(err)
		}
		s := &session{wire: new(wire), peer: p, evict: func(err error) { evicted[p] = err }}
		if since := time.Now().Add(-idle); idle > 0 {
			s.idleSince.Store(&since)
		}
		return r.takeSlot(s)
	}
	if err := errors.Join(begin("busy", 0), begin("silent", idleTimeout)); err != nil {
		t.Fatal(err)
	}
	if err := begin("new", 0); err != nil || len(evicted) != 1 || !errors.Is(evicted["silent"], errEvicted) {
		t.Errorf("beside a silent peer: %v, evicted %v", err, evicted)
	}
	if err := begin("newer", 0); err == nil || len(evicted) != 1 {
		t.Errorf("beside busy peers: %v, evicted %v", err, evicted)
	}
	r.endSession("silent", Answered)
	r.endSession("busy", Answered)
	if err := begin("newest", 0); err != nil {
		t.Errorf("after the end of a session: %v", err)
	}
}

// One IP address cannot take all session slots, however many peer ids it uses.
func TestOneAddressCannotTakeAllSessions(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		b := start(t, newStore(), Options{sessions: 2})
		crowded, other := net.IPv4(192, 0, 2, 1), net.IPv4(192, 0, 2, 2)
		for _, from := range []net.IP{crowded, crowded, other} {
			w, _ := (&hostilePeer{t: t, host: p2ptest.HostAt(t, from)}).open(b)
			greet(t, w)
		}
	})

	r := newRoster(Options{sessions: 3}.withDefaults())
	for i, c := range []struct {
		from     string
		idle     time.Duration // the session's idle time once it has a slot
		replaces string
		declined bool
	}{
		{from: "crowd"},
		{from: "crowd"},
		{from: "crowd"},
		{from: "crowd", declined: true},
		{from: "other", idle: idleTimeout, replaces: "crowd"},
		{from: "crowd", declined: true}, // although the session from "other" is idle
		{from: "third", replaces: "other"},
		{from: "third", declined: true}, // "crowd" has only one slot more than "third"
	} {
		var replaced string
		for _, s := range r.sessions {
			if s != nil {
				s.evict = func(error) { replaced = s.address }
			}
		}
		s := &session{wire: new(wire), peer: peer.ID(rune('a' + i)), address: c.from}
		since := time.Now().Add(-c.idle)
		s.idleSince.Store(&since)
		if err := r.takeSlot(s); (err != nil) != c.declined || replaced != c.replaces {
			t.Errorf("peer %d, from %s: %v, replaced %q; want declined %v, replaced %q", i, c.from, err, replaced, c.declined, c.replaces)
		}
	}
}

// A session counts as idle if its peer sends just enough bytes to keep it alive.
func TestDrippingSessions(t *testing.T) {
	for bytes, want := range map[int]bool{2: true, 2 * minBytesPerSecond: false} { // maps bytes per second to "is idle"
		synctest.Test(t, func(t *testing.T) {
			near, far := pipe()
			w := newWire(near, time.Hour, time.Now().Add(time.Hour))
			go func() { _, _ = io.Copy(io.Discard, w.in) }()
			for range 10 {
				time.Sleep(time.Second)
				_, _ = far.Write(make([]byte, bytes))
			}
			synctest.Wait()
			if got := w.idle() >= idleTimeout; got != want {
				t.Errorf("%d bytes a second: idle for %v", bytes, w.idle())
			}
			far.Close()
			near.Close()
		})
	}
}

// A peer cannot flood the log, whatever it asks for and however often a session with it fails.
func TestWarningsDoNotFloodTheLog(t *testing.T) {
	var log bytes.Buffer
	n := start(t, newStore(), Options{
		Logger: slog.New(slog.NewTextHandler(&log, nil)),
		Peers:  func() []peer.ID { return []peer.ID{"not connected"} },
	})
	n.Syncer.store.Load = func(_ context.Context, h message.Hash) (string, *pb.WakuMessage, error) {
		if h == (message.Hash{}) {
			return "", nil, errors.New("too many open files")
		}
		return topic, new(pb.WakuMessage), nil // a message without a content topic cannot be encoded
	}
	near, far := pipe()
	ended := make(chan error, 1)
	go func() {
		ended <- (&session{Syncer: n.Syncer, peer: "far"}).runProtocol(p2ptest.Deadline(t), near, Answered)
	}()
	w := newWire(far, 20*time.Second, time.Now().Add(20*time.Second))
	greet(t, w)
	for range 10 {
		_ = w.write(kindWant, appendIDs(nil, []message.Hash{{}, {1}}))
		for range 2 {
			if _, err := w.expect(kindAbsent, 10); err != nil {
				t.Fatal(err)
			}
		}
		n.runRound(p2ptest.Deadline(t))
	}
	far.Close()
	<-ended
	for _, want := range []string{"could not be loaded", "could not be encoded", "store-sync failed"} {
		if got := strings.Count(log.String(), want); got != 1 {
			t.Errorf("%q is logged %d times, want 1", want, got)
		}
	}
}

// A request for a missing message, or for one over the peer's size limit, is answered with a kindAbsent frame.
func TestServesNoLargerThanAsked(t *testing.T) {
	m := numbered(0)
	m.Payload = make([]byte, 2000)
	b, h := start(t, newStore(m, numbered(1)), Options{}), newHostile(t)
	w, _ := h.open(b)
	mine := defaultTerms()
	mine.maxMessageBytes = 1000
	_ = w.write(kindHello, mine.encode())
	if _, err := w.expect(kindHello, maxHelloBytes); err != nil {
		t.Fatal(err)
	}
	large, small, none := hashOf(m), hashOf(numbered(1)), hashOf(numbered(2))
	_ = w.write(kindWant, slices.Concat(large[:], small[:], none[:]))
	for i, want := range []kind{kindAbsent, kindMessage, kindAbsent} {
		got, body, err := w.read(1 << 20)
		if err != nil || got != want {
			t.Fatalf("answer %d: %v %x, %v, want %v", i, got, body, err, want)
		}
	}
	_ = w.write(kindDone)
	if _, err := w.expect(kindDone, 10); err != nil {
		t.Error(err)
	}
}

// serveMessages also counts lookups that find nothing, or a peer could cause any number of store queries.
func TestServeLimitIncludesMissingMessages(t *testing.T) {
	b, h := start(t, newStore(), Options{serveMessages: 100}), newHostile(t)
	w, _ := h.open(b)
	greet(t, w)
	for batch := range 10 {
		_ = w.write(kindWant, make([]byte, idSize*defaults.batch))
		for i := range defaults.batch {
			want := absentUnavailable
			if batch*defaults.batch+i >= 100 {
				want = absentLimitReached
			}
			k, body, err := w.read(10)
			if err != nil || k != kindAbsent || body[0] != byte(want) {
				t.Fatalf("answer %d of batch %d: %v %x, %v, want absence %d", i, batch, k, body, err, want)
			}
		}
	}
	_ = w.write(kindDone)
	if _, err := w.expect(kindDone, 10); err != nil {
		t.Error(err)
	}
	waitSessions(t, b)
	if n := b.loadCalls; n != 100 || b.Stats().Sessions[Answered][Partial] != 1 {
		t.Errorf("looked for %d, want 100; %+v", n, b.Stats())
	}
}
