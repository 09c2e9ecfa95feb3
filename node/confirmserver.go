package node

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/time/rate"

	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/relay"
)

const (
	resendRate    = 2000 // messages a second from one peer unless Relay.PeerRate is set, as by gossip
	keysPerToken  = 64   // keys that cost a peer as much of its rate as one message
	confirmAskers = 1024 // peers whose rates are remembered
	confirmAtOnce = 2    // requests of one peer: its next may begin before the last has ended here

	confirmAhead = time.Minute // by which a sender's clock may be ahead
)

var errAhead = errors.New("its timestamp is in the future, and store-sync gives it to no consumer before then")

// confirmServer tells senders which of their messages the archive holds, and takes those that gossip has
// lost. Only a node that syncs has one: from another archive no consumer could fetch them.
type confirmServer struct {
	node *Node

	mu      sync.Mutex
	closed  bool
	rates   *simplelru.LRU[peer.ID, *rate.Limiter]
	asking  map[peer.ID]int
	serving sync.WaitGroup
}

func newConfirmServer(n *Node) *confirmServer {
	rates, err := simplelru.NewLRU[peer.ID, *rate.Limiter](confirmAskers, nil)
	if err != nil { // only for a size below 1
		panic(err)
	}
	return &confirmServer{node: n, rates: rates, asking: make(map[peer.ID]int)}
}

// part answers peers from when the relay has joined its topics.
func (s *confirmServer) part() part {
	ready := make(chan struct{})
	return part{name: "confirmations", ready: ready, run: func(ctx context.Context) error {
		select {
		case <-s.node.relay.Ready():
		case <-ctx.Done():
			return nil
		}
		id := confirmProtocol(s.node.options.Relay.Hash)
		s.node.host.SetStreamHandler(id, func(stream network.Stream) { s.handle(ctx, stream) })
		close(ready)
		<-ctx.Done()
		s.node.host.RemoveStreamHandler(id)
		s.mu.Lock()
		s.closed = true
		s.mu.Unlock()
		s.serving.Wait()
		return nil
	}}
}

// enter returns the rate of a peer whose request may begin, and else nil.
func (s *confirmServer) enter(p peer.ID) *rate.Limiter {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.asking[p] == confirmAtOnce {
		return nil
	}
	s.asking[p]++
	s.serving.Add(1)
	limiter, ok := s.rates.Get(p)
	if !ok {
		limit := rate.Limit(cmp.Or(s.node.options.Relay.PeerRate, resendRate))
		if s.node.options.Relay.PeerRate == relay.PeerRateOff {
			limit = rate.Inf
		}
		limiter = rate.NewLimiter(limit, maxResent)
		s.rates.Add(p, limiter)
	}
	return limiter
}

func (s *confirmServer) leave(p peer.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.asking[p]--; s.asking[p] == 0 {
		delete(s.asking, p)
	}
	s.serving.Done()
}

func (s *confirmServer) handle(ctx context.Context, stream network.Stream) {
	p := stream.Conn().RemotePeer()
	limiter := s.enter(p)
	if limiter == nil {
		_ = stream.Reset()
		return
	}
	defer s.leave(p)
	defer context.AfterFunc(ctx, func() { _ = stream.Reset() })()
	answer, err := s.answer(ctx, stream, limiter)
	if err == nil {
		_ = stream.SetDeadline(time.Now().Add(confirmStep))
		_, err = stream.Write(answer)
	}
	if err != nil { // any peer can cause any number of them
		s.node.logger.Debug("request for confirmation failed", "peer", p, "error", err)
		_ = stream.Reset()
		return
	}
	_ = stream.Close()
}

func (s *confirmServer) answer(ctx context.Context, stream network.Stream, limiter *rate.Limiter) ([]byte, error) {
	_ = stream.SetDeadline(time.Now().Add(confirmStep))
	r := bufio.NewReader(stream)
	kind, err := r.ReadByte()
	if err != nil {
		return nil, err
	}
	var stored []bool
	var refusal error
	switch kind {
	case requestHeld:
		stored, err = s.held(ctx, r, limiter)
	case requestStore:
		stored, refusal, err = s.store(ctx, stream, r, limiter)
	default:
		err = fmt.Errorf("request of kind %d", kind)
	}
	if err != nil {
		return nil, err
	}
	unsynced := s.node.disk != nil && slices.Contains(stored, true) && s.node.disk.Fsync(ctx) != nil
	if unsynced || slices.Contains(stored, false) && s.node.archive.Ready() != nil { // its error may name files and servers
		return encodeAnswer(answerDeclined, nil, errors.New("its archive cannot store")), nil
	}
	return encodeAnswer(answerStored, stored, refusal), nil
}

// tooEarly reports whether a message is too far in the future for store-sync, which ends at the present.
func tooEarly(key message.Key) bool { return key.Timestamp > time.Now().Add(confirmAhead).UnixNano() }

// holds reports whether store-sync would give a message to a consumer once its time has come: it is
// committed, on a topic that this node has joined.
func (s *confirmServer) holds(key message.Key, joined []string) bool {
	topic, ok := s.node.set.Topic(key)
	return ok && slices.Contains(joined, topic)
}

func (s *confirmServer) held(ctx context.Context, r *bufio.Reader, limiter *rate.Limiter) ([]bool, error) {
	count, err := readNumber(r, maxAsked)
	if err == nil {
		err = limiter.WaitN(ctx, 1+count/keysPerToken)
	}
	if err != nil {
		return nil, err
	}
	stored, joined := make([]bool, count), s.node.relay.Topics()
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
func (s *confirmServer) store(ctx context.Context, stream network.Stream, r *bufio.Reader, limiter *rate.Limiter) (stored []bool, refusal, err error) {
	n := s.node
	count, err := readNumber(r, maxResent)
	if err != nil {
		return nil, nil, err
	}
	keys, refusals, joined := make([]message.Key, count), make([]error, count), n.relay.Topics()
	for i := range keys {
		if err := limiter.Wait(ctx); err != nil {
			return nil, nil, err
		}
		_ = stream.SetDeadline(time.Now().Add(confirmStep))
		topic, topicErr := readField(r, maxTopicBytes)
		data, dataErr := readField(r, cmp.Or(n.relay.Format().Limits.MaxSize, message.DefaultMaxSize))
		for _, err := range []error{topicErr, dataErr} {
			if err != nil && !errors.Is(err, errOversized) {
				return nil, nil, err
			}
		}
		if refusals[i] = cmp.Or(topicErr, dataErr); refusals[i] == nil {
			keys[i], refusals[i] = s.take(ctx, message.Wrap(n.options.Relay.Counts, n.relay.Format(), string(topic), data), joined)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, confirmStep/2) // the sender waits meanwhile
	defer cancel()
	if err := n.archive.Flush(ctx); err != nil {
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
func (s *confirmServer) take(ctx context.Context, env *message.Envelope, joined []string) (message.Key, error) {
	key, err := env.Key(siteInbox)
	if err != nil {
		return key, err
	}
	if s.holds(key, joined) {
		s.node.inbox.unskip(env.Topic(), key)
		return key, nil
	}
	if m, err := env.Message(siteInbox); err == nil && m.GetEphemeral() {
		return key, errors.New("it is ephemeral")
	}
	ctx, cancel := context.WithTimeout(ctx, confirmStep)
	defer cancel()
	return key, s.node.receive(ctx, env, fromOutbox)
}

// accepted reports which messages the node's own inbox has. That confirms those that store-sync cannot
// serve, since they are ahead or the retention has no room for them.
func (s *confirmServer) accepted(ctx context.Context, keys []message.Key) []bool {
	has := make([]bool, len(keys))
	if s.node.inbox == nil || len(keys) == 0 {
		return has
	}
	ctx, cancel := context.WithTimeout(ctx, confirmStep/2) // the sender waits meanwhile
	defer cancel()
	missing, err := s.node.inbox.Missing(ctx, keys)
	if err != nil {
		return has
	}
	has = slices.Repeat([]bool{true}, len(keys))
	for _, i := range missing {
		has[i] = false
	}
	return has
}
