package clock

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/host"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message"
)

// memory is for how long a refused or published message is evidence.
const memory = time.Minute

// A Watch follows the timestamps of a node's messages. Its exported fields may be changed before its
// first use.
type Watch struct {
	Patience time.Duration    // for how long all messages are refused before peers are asked
	Repeat   time.Duration    // how often they are asked again
	Now      func() time.Time // the clock that is told to peers and compared with theirs

	// Forwards is set if the node publishes for light clients. The timestamps of what it publishes are
	// then no evidence of its own time, and count as those of peers.
	Forwards bool

	window time.Duration
	logger *slog.Logger

	lateness lateness

	past, future atomic.Uint64 // messages of peers outside the window
	suspects     atomic.Bool   // suspicion is not nil; saves the lock for messages inside the window

	mu        sync.Mutex
	suspicion *suspicion    // nil: the last message of a peer was inside the window, or is long ago
	published time.Time     // when the node last published a message with a timestamp
	ownAhead  time.Duration // how far that timestamp was ahead of the clock
}

// A suspicion lasts while all messages of peers are outside the window.
type suspicion struct {
	first, last time.Time // of these messages
	asked       time.Time // when peers last told their time; zero: not yet
	skew        Skew      // by their answers
}

// A Skew is the outcome of asking peers for their time.
type Skew struct {
	Answers   int
	Witnesses int           // peers whose time is outside the window, on the side that has more of them
	Ahead     time.Duration // of the node's clock from the median witness's
}

// skewOf evaluates how far the node's clock is ahead of each peer's.
func skewOf(ahead []time.Duration, window time.Duration) Skew {
	var before, after []time.Duration
	for _, d := range slices.Sorted(slices.Values(ahead)) {
		switch {
		case d > window:
			after = append(after, d)
		case d < -window:
			before = append(before, d)
		}
	}
	witnesses := after
	if len(before) > len(after) {
		witnesses = before
	}
	s := Skew{Answers: len(ahead), Witnesses: len(witnesses)}
	if len(witnesses) > 0 {
		s.Ahead = witnesses[len(witnesses)/2]
	}
	return s
}

// Wrong reports whether the node's clock is outvoted. One peer against the node is a tie.
func (s Skew) Wrong() bool { return s.Witnesses >= 2 && 2*s.Witnesses > s.Answers }

// New returns a Watch for an archive with a window. With a window of 0 nothing is refused, and the
// Watch only tells the time.
func New(window time.Duration, logger *slog.Logger) *Watch {
	return &Watch{Patience: 10 * time.Second, Repeat: 5 * time.Second, Now: time.Now, window: window, logger: logger, lateness: lateness{window: window, logger: logger}}
}

// Observe notes the timestamp of a message that came by gossip or was published. The relay has
// decoded it: nothing is counted here.
func (w *Watch) Observe(env *message.Envelope) {
	if m, err := env.Message(counters.Site{}); err == nil && m.Timestamp != nil && !m.GetEphemeral() {
		arrival := env.Arrival()
		if w.note(m.GetTimestamp(), arrival); arrival.From != "" && w.window > 0 {
			w.lateness.note(time.Unix(0, arrival.At).Sub(time.Unix(0, m.GetTimestamp())), len(env.Bytes()))
		}
	}
}

// note compares a message's timestamp with its arrival.
func (w *Watch) note(timestamp int64, arrival message.Arrival) {
	own := arrival.From == "" && !w.Forwards
	if arrival.At == 0 || !own && w.window == 0 {
		return
	}
	switch ahead := time.Unix(0, timestamp).Sub(time.Unix(0, arrival.At)); {
	case own:
		w.mu.Lock()
		defer w.mu.Unlock()
		w.published, w.ownAhead = time.Now(), ahead
	case ahead > w.window:
		w.future.Add(1)
		w.suspect()
	case ahead < -w.window:
		w.past.Add(1)
		w.suspect()
	case w.suspects.Load():
		w.mu.Lock()
		defer w.mu.Unlock()
		w.endSuspicion("a message is inside the window")
	}
}

func (w *Watch) suspect() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.suspicion == nil {
		w.suspicion = &suspicion{first: time.Now()}
		w.suspects.Store(true)
	}
	w.suspicion.last = time.Now()
}

// endSuspicion is called with w.mu held.
func (w *Watch) endSuspicion(why string) {
	if w.suspicion != nil && w.suspicion.skew.Wrong() {
		w.logger.Info("clock no longer keeps the node from being ready", "reason", why)
	}
	w.suspicion = nil
	w.suspects.Store(false)
}

// PeerTime returns the time that the node tells its peers: what the timestamp of a message of
// its own would be. An application may stamp messages by another clock than the host's.
func (w *Watch) PeerTime() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.published) < memory {
		return w.Now().Add(w.ownAhead)
	}
	return w.Now()
}

// Run asks the peers of h while there is a suspicion, until ctx ends.
func (w *Watch) Run(ctx context.Context, h host.Host) {
	w.run(ctx, func(ctx context.Context) Skew { return w.Ask(ctx, h) })
}

func (w *Watch) run(ctx context.Context, ask func(context.Context) Skew) {
	tick := time.NewTicker(w.Repeat / 5)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		if s := w.due(); s != nil {
			if skew := ask(ctx); ctx.Err() == nil {
				w.decide(s, skew)
			}
		}
	}
}

// due returns the suspicion if peers are to be asked about it now, and ends one that is stale.
func (w *Watch) due() *suspicion {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.suspicion
	switch {
	case s == nil:
	case time.Since(s.last) >= memory:
		w.endSuspicion("no messages arrive")
	case time.Since(s.first) >= w.Patience && time.Since(s.asked) >= w.Repeat:
		return s
	}
	return nil
}

// decide records the peers' answers, unless the suspicion has ended meanwhile.
func (w *Watch) decide(s *suspicion, now Skew) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.suspicion != s {
		return
	}
	first, before := s.asked.IsZero(), s.skew
	s.asked, s.skew = time.Now(), now
	switch {
	case now.Wrong() && !before.Wrong():
		w.logger.Error("clock is wrong, the archive refuses all messages", "ahead", now.Ahead.Round(time.Second),
			"window", w.window, "peers", now.Answers, "disagreeing", now.Witnesses)
	case !now.Wrong() && before.Wrong():
		w.logger.Info("clock no longer keeps the node from being ready", "reason", "too few peers disagree with it")
	case !now.Wrong() && first:
		w.logger.Warn("archive refuses all messages for their timestamps; check the clocks of this node and the publishers",
			"window", w.window, "peers", now.Answers, "disagreeing", now.Witnesses)
	}
}

// Skew returns the peers' last answers, or none if there is no suspicion.
func (w *Watch) Skew() Skew {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.suspicion == nil {
		return Skew{}
	}
	return w.suspicion.skew
}

// Ready returns an error with the offset while the node's clock is known to be wrong, and with the delay
// while its messages arrive too late.
func (w *Watch) Ready() error {
	s := w.Skew()
	if !s.Wrong() {
		return w.readyInTime()
	}
	side := "ahead of"
	if s.Ahead < 0 {
		side = "behind"
	}
	return fmt.Errorf("node: not ready: the clock is %v %s %d of %d peers, and the archive refuses all messages as outside --archive-window %v: set the clock",
		s.Ahead.Abs().Round(time.Second), side, s.Witnesses, s.Answers, w.window)
}

// Untimely returns how many messages of peers were outside the window, on each side.
func (w *Watch) Untimely() (past, future uint64) { return w.past.Load(), w.future.Load() }
