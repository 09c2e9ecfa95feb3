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

// observationTTL is how long an observed timestamp stays relevant. The clock is suspected of being wrong for this long
// after the last refused message, and ReportedTime uses the timestamp of the node's last published message
// for this long.
const observationTTL = time.Minute

// A Watch observes the timestamps of a node's messages to detect that the node's clock is so far off that its archive
// refuses all messages as too old or too new. The exported fields may be changed before the first use.
type Watch struct {
	AskDelay    time.Duration    // how long all messages must have been refused before peers are asked for their time
	AskInterval time.Duration    // the interval at which peers are asked again
	Now         func() time.Time // the clock that is reported to peers and compared with theirs

	// PublishesForClients is set if the node publishes messages on behalf of light clients. A published message may
	// then carry a client's timestamp, so the Watch treats it like a message from a peer.
	PublishesForClients bool

	window time.Duration // the archive refuses a timestamp that differs from the clock by more than this
	logger *slog.Logger

	lateness lateness // detects that messages reach the node too late for the archive

	tooOld, tooNew atomic.Uint64 // count the messages from peers that are outside the window
	hasSuspicion   atomic.Bool   // mirrors suspicion != nil, so that messages inside the window need no lock

	mu sync.Mutex
	// suspicion is nil if the last message from a peer was inside the window, or came more than observationTTL ago.
	suspicion       *suspicion
	lastPublishedAt time.Time     // when the node last published a message with a timestamp
	publishedAhead  time.Duration // how far that timestamp was ahead of the clock
}

// A suspicion is a span of time in which all messages from peers are outside the window, so the clock may be wrong.
type suspicion struct {
	firstMessageAt, lastMessageAt time.Time
	askedAt                       time.Time // when peers were last asked for their time; zero if not yet
	skew                          Skew      // the result of asking them
}

// A Skew is the outcome of asking peers for their time. A peer disagrees with the node if their clocks differ by more
// than the archive's window, the limit for the timestamps of messages.
type Skew struct {
	Answers     int           // peers that answered
	Disagreeing int           // peers that disagree in one direction: ahead or behind, whichever are more
	Ahead       time.Duration // median of how far the node's clock is ahead of those peers' clocks; negative if behind
}

// skewOf returns the Skew for the peers' answers. ahead holds how far the node's clock is ahead of each peer's.
func skewOf(ahead []time.Duration, window time.Duration) Skew {
	var behindBy, aheadBy []time.Duration
	for _, d := range slices.Sorted(slices.Values(ahead)) {
		switch {
		case d > window:
			aheadBy = append(aheadBy, d)
		case d < -window:
			behindBy = append(behindBy, d)
		}
	}
	disagreeing := aheadBy
	if len(behindBy) > len(aheadBy) {
		disagreeing = behindBy
	}
	s := Skew{Answers: len(ahead), Disagreeing: len(disagreeing)}
	if len(disagreeing) > 0 {
		s.Ahead = disagreeing[len(disagreeing)/2]
	}
	return s
}

// Wrong reports whether the node's clock counts as wrong: at least two peers, and most of those that answered,
// disagree with it in the same direction. If only one peer disagrees, either clock could be the wrong one.
func (s Skew) Wrong() bool { return s.Disagreeing >= 2 && 2*s.Disagreeing > s.Answers }

// New returns a Watch for an archive that refuses timestamps more than window away from the clock. With a window
// of 0 nothing is refused, and the Watch only reports the time to peers.
func New(window time.Duration, logger *slog.Logger) *Watch {
	return &Watch{
		AskDelay: 10 * time.Second, AskInterval: 5 * time.Second, Now: time.Now,
		window: window, logger: logger, lateness: lateness{window: window, logger: logger},
	}
}

// Observe records the timestamp of a message that came by gossip or that the node published. The relay has already
// decoded the message, so env.Message returns a cached result. Its argument, which labels a decode, is thus empty.
func (w *Watch) Observe(env *message.Envelope) {
	if m, err := env.Message(counters.Site{}); err == nil && m.Timestamp != nil && !m.GetEphemeral() {
		arrival := env.Arrival()
		w.observeTimestamp(m.GetTimestamp(), arrival)
		if arrival.From != "" && w.window > 0 {
			w.lateness.observe(time.Unix(0, arrival.At).Sub(time.Unix(0, m.GetTimestamp())), len(env.Bytes()))
		}
	}
}

// observeTimestamp compares a message's timestamp with its time of arrival. For the node's own message it records the
// difference for ReportedTime. Any other message starts, extends or ends the suspicion.
func (w *Watch) observeTimestamp(timestamp int64, arrival message.Arrival) {
	isOwn := arrival.From == "" && !w.PublishesForClients // From is "" for a message that this node published
	if arrival.At == 0 || !isOwn && w.window == 0 {
		return
	}
	switch ahead := time.Unix(0, timestamp).Sub(time.Unix(0, arrival.At)); {
	case isOwn:
		w.mu.Lock()
		defer w.mu.Unlock()
		w.lastPublishedAt, w.publishedAhead = time.Now(), ahead
	case ahead > w.window:
		w.tooNew.Add(1)
		w.startOrExtendSuspicion()
	case ahead < -w.window:
		w.tooOld.Add(1)
		w.startOrExtendSuspicion()
	case w.hasSuspicion.Load():
		w.mu.Lock()
		defer w.mu.Unlock()
		w.endSuspicion("a message is inside the window")
	}
}

func (w *Watch) startOrExtendSuspicion() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.suspicion == nil {
		w.suspicion = &suspicion{firstMessageAt: time.Now()}
		w.hasSuspicion.Store(true)
	}
	w.suspicion.lastMessageAt = time.Now()
}

// endSuspicion is called with w.mu held.
func (w *Watch) endSuspicion(reason string) {
	if w.suspicion != nil && w.suspicion.skew.Wrong() {
		w.logger.Info("clock is no longer considered wrong", "reason", reason)
	}
	w.suspicion = nil
	w.hasSuspicion.Store(false)
}

// ReportedTime returns the time that the node reports to its peers: the timestamp that a message would get if the node
// published it now. That may differ from Now, since an application may take timestamps from another clock.
func (w *Watch) ReportedTime() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.lastPublishedAt) < observationTTL {
		return w.Now().Add(w.publishedAhead)
	}
	return w.Now()
}

// Run asks the peers of h for their time whenever all messages have been refused for AskDelay. It returns when
// ctx ends.
func (w *Watch) Run(ctx context.Context, h host.Host) {
	w.run(ctx, func(ctx context.Context) Skew { return w.Ask(ctx, h) })
}

func (w *Watch) run(ctx context.Context, ask func(context.Context) Skew) {
	tick := time.NewTicker(w.AskInterval / 5)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		if s := w.dueSuspicion(); s != nil {
			if skew := ask(ctx); ctx.Err() == nil {
				w.recordAnswers(s, skew)
			}
		}
	}
}

// dueSuspicion returns the suspicion if it is time to ask peers, and otherwise nil. It ends a suspicion that has
// had no message for observationTTL.
func (w *Watch) dueSuspicion() *suspicion {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.suspicion
	switch {
	case s == nil:
	case time.Since(s.lastMessageAt) >= observationTTL:
		w.endSuspicion("no messages arrive")
	case time.Since(s.firstMessageAt) >= w.AskDelay && time.Since(s.askedAt) >= w.AskInterval:
		return s
	}
	return nil
}

// recordAnswers stores the peers' answers in s, unless that suspicion has ended meanwhile.
func (w *Watch) recordAnswers(s *suspicion, skew Skew) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.suspicion != s {
		return
	}
	isFirst := s.askedAt.IsZero()
	previous := s.skew
	s.askedAt, s.skew = time.Now(), skew
	switch {
	case skew.Wrong() && !previous.Wrong():
		w.logger.Error("clock is wrong, the archive refuses all messages", "ahead", skew.Ahead.Round(time.Second),
			"window", w.window, "peers", skew.Answers, "disagreeing", skew.Disagreeing)
	case !skew.Wrong() && previous.Wrong():
		w.logger.Info("clock is no longer considered wrong", "reason", "too few peers disagree with it")
	case !skew.Wrong() && isFirst:
		w.logger.Warn("the latest messages from peers had timestamps outside the archive window; "+
			"check the clocks of this node and the publishers",
			"window", w.window, "peers", skew.Answers, "disagreeing", skew.Disagreeing)
	}
}

// Skew returns the result of the last time that peers were asked, or the zero Skew if the clock is not suspected.
func (w *Watch) Skew() Skew {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.suspicion == nil {
		return Skew{}
	}
	return w.suspicion.skew
}

// Ready returns an error while the node's clock is known to be wrong or its messages arrive too late. The error
// gives the clock's offset or the messages' delay.
func (w *Watch) Ready() error {
	s := w.Skew()
	if !s.Wrong() {
		return w.checkNotLate()
	}
	direction := "ahead of"
	if s.Ahead < 0 {
		direction = "behind"
	}
	return fmt.Errorf("node: not ready: the clock is %v %s %d of %d peers, and the archive refuses all messages as outside --archive-window %v: set the clock",
		s.Ahead.Abs().Round(time.Second), direction, s.Disagreeing, s.Answers, w.window)
}

// CountOutsideWindow returns how many messages from peers had a timestamp too far in the past, and too far in
// the future.
func (w *Watch) CountOutsideWindow() (past, future uint64) { return w.tooOld.Load(), w.tooNew.Load() }
