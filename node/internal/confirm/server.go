package confirm

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/wire"
	"github.com/msgpath/msgpath/message"
)

const (
	resendRate   = 2000 // messages a second from one peer unless Options.Rate is set, as by gossip
	keysPerToken = 64   // keys that cost a peer as much of its rate as one message
	atOnce       = 2    // requests of one peer: its next may begin before the last has ended here

	maxAhead = time.Minute // by which a sender's clock may be ahead
)

var (
	errAhead = errors.New("its timestamp is in the future, and store-sync gives it to no consumer before then")
	errBusy  = errors.New("too many requests at once")
)

// Archive is what a Server needs of an archive that store-sync serves. From another archive no consumer
// could fetch what was confirmed.
type Archive struct {
	Topics  func() []string                  // that the node has joined
	TopicOf func(message.Key) (string, bool) // of a committed message

	// Decode decodes and hashes a message that a sender has handed over, and Receive passes it through
	// the validators to the archive.
	Decode  func(topic string, data []byte) (*message.Envelope, message.Key, error)
	Receive func(context.Context, *message.Envelope) error

	Flush func(context.Context) error // waits for the commits of received messages
	Fsync func(context.Context) error // waits until committed messages are on the disk; nil: they always are
	Ready func() error                // why the archive cannot store
}

// Inbox is what a Server needs of a consumer on its own node.
type Inbox interface {
	// Missing returns the indexes of the messages that the consumer has not accepted.
	Missing(context.Context, []message.Key) ([]int, error)
	// Unskip is called for an archived message whose sender still waits.
	Unskip(topic string, key message.Key)
}

// Options say how a Server answers.
type Options struct {
	Format message.Format // its hash names the protocol, and its limit bounds a message
	Rate   float64        // messages a second from one peer; 0: 2,000; negative: no limit
	Inbox  Inbox          // nil: the node has no consumer
	Logger *slog.Logger
}

// A Server tells senders which of their messages an archive holds, and takes those that gossip has lost.
type Server struct {
	host    host.Host
	archive Archive
	options Options
	limiter *wire.Limiter
	ready   chan struct{}

	mu     sync.Mutex
	asking map[peer.ID]int
}

// NewServer returns a Server on a host. It starts nothing.
func NewServer(h host.Host, a Archive, o Options) *Server {
	return &Server{
		host: h, archive: a, options: o, limiter: wire.NewLimiter(cmp.Or(o.Rate, resendRate), maxResent),
		ready: make(chan struct{}), asking: make(map[peer.ID]int),
	}
}

// Ready returns a channel that is closed when the Server answers.
func (s *Server) Ready() <-chan struct{} { return s.ready }

// Run answers peers until ctx ends. It may be called once.
func (s *Server) Run(ctx context.Context) error {
	var streams wire.Streams
	defer streams.Close()
	id := Protocol(s.options.Format.Hash)
	s.host.SetStreamHandler(id, func(stream network.Stream) {
		streams.Handle(stream, func() error { return s.handle(ctx, stream) })
	})
	defer s.host.RemoveStreamHandler(id)
	close(s.ready)
	<-ctx.Done()
	return nil
}

// enter reports whether a request of p may begin.
func (s *Server) enter(p peer.ID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.asking[p] == atOnce {
		return false
	}
	s.asking[p]++
	return true
}

func (s *Server) leave(p peer.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.asking[p]--; s.asking[p] == 0 {
		delete(s.asking, p)
	}
}

func (s *Server) handle(ctx context.Context, stream network.Stream) error {
	p := stream.Conn().RemotePeer()
	if !s.enter(p) {
		return errBusy
	}
	defer s.leave(p)
	answer, err := s.answer(ctx, stream)
	if err == nil {
		_ = stream.SetDeadline(time.Now().Add(step))
		_, err = stream.Write(answer)
	}
	if err != nil { // any peer can cause any number of them
		s.options.Logger.Debug("request for confirmation failed", "peer", p, "error", err)
	}
	return err
}

func (s *Server) answer(ctx context.Context, stream network.Stream) ([]byte, error) {
	_ = stream.SetDeadline(time.Now().Add(step))
	r := bufio.NewReader(stream)
	kind, err := r.ReadByte()
	if err != nil {
		return nil, err
	}
	var stored []bool
	var refusal error
	switch kind {
	case requestHeld:
		stored, err = s.held(ctx, stream.Conn().RemotePeer(), r)
	case requestStore:
		stored, refusal, err = s.store(ctx, stream, r)
	default:
		err = fmt.Errorf("request of kind %d", kind)
	}
	if err != nil {
		return nil, err
	}
	unsynced := s.archive.Fsync != nil && slices.Contains(stored, true) && s.archive.Fsync(ctx) != nil
	if unsynced || slices.Contains(stored, false) && s.archive.Ready() != nil { // its error may name files and servers
		return encodeAnswer(answerDeclined, nil, errors.New("its archive cannot store")), nil
	}
	return encodeAnswer(answerStored, stored, refusal), nil
}

// tooEarly reports whether a message is too far in the future for store-sync, which ends at the present.
func tooEarly(key message.Key) bool { return key.Timestamp > time.Now().Add(maxAhead).UnixNano() }

// holds reports whether store-sync would give a message to a consumer once its time has come: it is
// committed, on a topic that this node has joined.
func (s *Server) holds(key message.Key, joined []string) bool {
	topic, ok := s.archive.TopicOf(key)
	return ok && slices.Contains(joined, topic)
}

func (s *Server) held(ctx context.Context, p peer.ID, r *bufio.Reader) ([]bool, error) {
	count, err := readNumber(r, maxAsked)
	if err == nil {
		err = s.limiter.Wait(ctx, p, 1+count/keysPerToken)
	}
	if err != nil {
		return nil, err
	}
	stored, joined := make([]bool, count), s.archive.Topics()
	var early []message.Key
	var places []int // of early in stored
	for i := range stored {
		key, err := readKey(r)
		if err != nil {
			return nil, err
		}
		if stored[i] = s.holds(key, joined); stored[i] && tooEarly(key) {
			early, places = append(early, key), append(places, i)
		}
	}
	for i, ok := range s.accepted(ctx, early) {
		stored[places[i]] = ok
	}
	return stored, nil
}

// store passes messages through the validators to the archive, as store-sync does, and waits for their
// commit. refusal is why the first one that is not stored was refused.
func (s *Server) store(ctx context.Context, stream network.Stream, r *bufio.Reader) (stored []bool, refusal, err error) {
	count, err := readNumber(r, maxResent)
	if err != nil {
		return nil, nil, err
	}
	keys, refusals, joined := make([]message.Key, count), make([]error, count), s.archive.Topics()
	for i := range keys {
		if err := s.limiter.Wait(ctx, stream.Conn().RemotePeer(), 1); err != nil {
			return nil, nil, err
		}
		_ = stream.SetDeadline(time.Now().Add(step))
		topic, topicErr := readField(r, maxTopicBytes)
		data, dataErr := readField(r, cmp.Or(s.options.Format.Limits.MaxSize, message.DefaultMaxSize))
		for _, err := range []error{topicErr, dataErr} {
			if err != nil && !errors.Is(err, errOversized) {
				return nil, nil, err
			}
		}
		if refusals[i] = cmp.Or(topicErr, dataErr); refusals[i] == nil {
			keys[i], refusals[i] = s.take(ctx, string(topic), data, joined)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, step/2) // the sender waits meanwhile
	defer cancel()
	if err := s.archive.Flush(ctx); err != nil {
		return nil, nil, err
	}
	stored = make([]bool, count)
	for i, key := range keys {
		why := errAhead
		if !s.holds(key, joined) {
			why = errors.New("the archive has not kept it")
		} else if !tooEarly(key) {
			why = nil
		}
		if stored[i] = why == nil || key != (message.Key{}) && s.accepted(ctx, keys[i:i+1])[0]; !stored[i] {
			refusal = cmp.Or(refusal, refusals[i], why)
		}
	}
	return stored, refusal, nil
}

// take hands a message to the relay unless the archive has it.
func (s *Server) take(ctx context.Context, topic string, data []byte, joined []string) (message.Key, error) {
	env, key, err := s.archive.Decode(topic, data)
	if err != nil {
		return key, err
	}
	if s.holds(key, joined) {
		if s.options.Inbox != nil {
			s.options.Inbox.Unskip(topic, key)
		}
		return key, nil
	}
	if m, err := env.Message(counters.Site{}); err == nil && m.GetEphemeral() { // decoded before
		return key, errors.New("it is ephemeral")
	}
	ctx, cancel := context.WithTimeout(ctx, step)
	defer cancel()
	return key, s.archive.Receive(ctx, env)
}

// accepted reports which messages the node's own inbox has. That confirms those that store-sync cannot
// serve, since they are ahead or the retention has no room for them.
func (s *Server) accepted(ctx context.Context, keys []message.Key) []bool {
	has := make([]bool, len(keys))
	if s.options.Inbox == nil || len(keys) == 0 {
		return has
	}
	ctx, cancel := context.WithTimeout(ctx, step/2) // the sender waits meanwhile
	defer cancel()
	missing, err := s.options.Inbox.Missing(ctx, keys)
	if err != nil {
		return has
	}
	has = slices.Repeat([]bool{true}, len(keys))
	for _, i := range missing {
		has[i] = false
	}
	return has
}
