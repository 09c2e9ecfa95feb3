package node

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message"
)

// clockTimes say when a clockWatch acts.
type clockTimes struct {
	patience time.Duration // for how long all messages are refused before peers are asked
	repeat   time.Duration // how often they are asked again
	memory   time.Duration // for how long a refused or published message is evidence
}

// A clockWatch finds out whether the node's clock is why its archive refuses all messages.
//
// The messages alone cannot tell: they have no author, and those of one publisher with a wrong
// clock come in through every neighbour. So refusals only raise the suspicion, and the neighbours
// decide it by telling their own time. The watch keeps nothing about a peer.
type clockWatch struct {
	window time.Duration // of the archive; 0: nothing is refused, and the watch only tells the time
	logger *slog.Logger
	times  clockTimes
	now    func() time.Time // the clock that is told to peers and compared with theirs

	// forwards is set if the node publishes for light clients. The timestamps of what it publishes are
	// then no evidence of its own time, and count as those of peers.
	forwards bool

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
	skew        skew      // by their answers
}

// A skew is the outcome of asking peers for their time.
type skew struct {
	answers   int
	witnesses int           // peers whose time is outside the window, on the side that has more of them
	ahead     time.Duration // of the node's clock from the median witness's
}

// skewOf evaluates how far the node's clock is ahead of each peer's.
func skewOf(ahead []time.Duration, window time.Duration) skew {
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
	s := skew{answers: len(ahead), witnesses: len(witnesses)}
	if len(witnesses) > 0 {
		s.ahead = witnesses[len(witnesses)/2]
	}
	return s
}

// wrong reports whether the node's clock is outvoted. One peer against the node is a tie.
func (s skew) wrong() bool { return s.witnesses >= 2 && 2*s.witnesses > s.answers }

func newClockWatch(window time.Duration, logger *slog.Logger) *clockWatch {
	return &clockWatch{
		window: window, logger: logger, now: time.Now,
		times: clockTimes{patience: 10 * time.Second, repeat: 5 * time.Second, memory: time.Minute},
	}
}

// before returns a hook for relay.Options.Accepted that shows each message to w, and then to
// next unless that is nil.
func (w *clockWatch) before(next func(*message.Envelope)) func(*message.Envelope) {
	if next == nil {
		return w.observe
	}
	return func(env *message.Envelope) {
		w.observe(env)
		next(env)
	}
}

// observe notes the timestamp of a message that came by gossip or was published. The relay has
// decoded it: nothing is counted here.
func (w *clockWatch) observe(env *message.Envelope) {
	if m, err := env.Message(counters.Site{}); err == nil && m.Timestamp != nil && !m.GetEphemeral() {
		w.note(m.GetTimestamp(), env.Arrival())
	}
}

// note compares a message's timestamp with its arrival.
func (w *clockWatch) note(timestamp int64, arrival message.Arrival) {
	own := arrival.From == "" && !w.forwards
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

func (w *clockWatch) suspect() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.suspicion == nil {
		w.suspicion = &suspicion{first: time.Now()}
		w.suspects.Store(true)
	}
	w.suspicion.last = time.Now()
}

// endSuspicion is called with w.mu held.
func (w *clockWatch) endSuspicion(why string) {
	if w.suspicion != nil && w.suspicion.skew.wrong() {
		w.logger.Info("clock no longer keeps the node from being ready", "reason", why)
	}
	w.suspicion = nil
	w.suspects.Store(false)
}

// peerTime returns the time that the node tells its peers: what the timestamp of a message of
// its own would be. An application may stamp messages by another clock than the host's.
func (w *clockWatch) peerTime() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.published) < w.times.memory {
		return w.now().Add(w.ownAhead)
	}
	return w.now()
}

// run asks peers while there is a suspicion, until ctx ends. ask returns how far the node's clock is
// ahead of that of each peer that answers.
func (w *clockWatch) run(ctx context.Context, ask func(context.Context) []time.Duration) {
	tick := time.NewTicker(w.times.repeat / 5)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		if s := w.due(); s != nil {
			if ahead := ask(ctx); ctx.Err() == nil {
				w.decide(s, skewOf(ahead, w.window))
			}
		}
	}
}

// due returns the suspicion if peers are to be asked about it now, and ends one that is stale.
func (w *clockWatch) due() *suspicion {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.suspicion
	switch {
	case s == nil:
	case time.Since(s.last) >= w.times.memory:
		w.endSuspicion("no messages arrive")
	case time.Since(s.first) >= w.times.patience && time.Since(s.asked) >= w.times.repeat:
		return s
	}
	return nil
}

// decide records the peers' answers, unless the suspicion has ended meanwhile.
func (w *clockWatch) decide(s *suspicion, now skew) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.suspicion != s {
		return
	}
	first, before := s.asked.IsZero(), s.skew
	s.asked, s.skew = time.Now(), now
	switch {
	case now.wrong() && !before.wrong():
		w.logger.Error("clock is wrong, the archive refuses all messages", "ahead", now.ahead.Round(time.Second),
			"window", w.window, "peers", now.answers, "disagreeing", now.witnesses)
	case !now.wrong() && before.wrong():
		w.logger.Info("clock no longer keeps the node from being ready", "reason", "too few peers disagree with it")
	case !now.wrong() && first:
		w.logger.Warn("archive refuses all messages for their timestamps; check the clocks of this node and the publishers",
			"window", w.window, "peers", now.answers, "disagreeing", now.witnesses)
	}
}

// skew returns the peers' last answers, or none if there is no suspicion.
func (w *clockWatch) skew() skew {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.suspicion == nil {
		return skew{}
	}
	return w.suspicion.skew
}

// ready returns an error with the offset while the node's clock is known to be wrong.
func (w *clockWatch) ready() error {
	s := w.skew()
	if !s.wrong() {
		return nil
	}
	side := "ahead of"
	if s.ahead < 0 {
		side = "behind"
	}
	return fmt.Errorf("node: not ready: the clock is %v %s %d of %d peers, and the archive refuses all messages as outside --archive-window %v: set the clock",
		s.ahead.Abs().Round(time.Second), side, s.witnesses, s.answers, w.window)
}
