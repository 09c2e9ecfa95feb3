package rest

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/filter"
)

// filterClient has the node's subscriptions at filter servers. The filter routes and the streams
// of a light client share them.
type filterClient struct {
	*Server
	turn chan struct{} // a lock on topics, held during requests so that the servers see them in order
	wake chan struct{} // of keepAlive

	topics map[string]*filterTopic // by pubsub topic
}

// filterTopic has the subscriptions on one pubsub topic, which are all at one server.
type filterTopic struct {
	server  peer.ID                  // "": none at the moment
	conn    network.Conn             // to server; pushes are lost when it closes
	content map[string]*subscription // not empty
}

type subscription struct {
	holders   map[*feed]bool // not empty
	confirmed bool           // the server is known to have it
}

// polling is the holder that stands for the filter routes.
var polling *feed

func newFilterClient(s *Server) *filterClient {
	return &filterClient{Server: s, turn: make(chan struct{}, 1), wake: make(chan struct{}, 1), topics: make(map[string]*filterTopic)}
}

func (c *filterClient) lock(ctx context.Context) error {
	select {
	case c.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return errorf(http.StatusServiceUnavailable, "earlier filter requests are not answered yet")
	}
}

func (c *filterClient) unlock() { <-c.turn }

// subscribe subscribes for a holder. After an error it may hold the content topics of some pubsub topics.
func (c *filterClient) subscribe(ctx context.Context, holder *feed, wanted criteria) error {
	c.reach(ctx, filter.SubscribeProtocol, "")
	if err := c.lock(ctx); err != nil {
		return err
	}
	defer c.unlock()
	defer c.unwatchUnheld()
	if n := c.countWith(wanted); n > maxSubscriptions {
		return errorf(http.StatusServiceUnavailable, "that would be %d subscriptions: want at most %d", n, maxSubscriptions)
	}
	c.noticeDisconnects(ctx)
	for pubsub, content := range wanted {
		t := cmp.Or(c.topics[pubsub], &filterTopic{content: make(map[string]*subscription)})
		if holder == polling { // the first push may come before the answer
			for _, topic := range content {
				c.pushed.watch(selector{content: topic})
			}
		}
		if err := c.send(ctx, pubsub, t, content); err != nil {
			return err
		}
		c.doubt(t.server)
		c.topics[pubsub] = t
		for _, topic := range content {
			sub := cmp.Or(t.content[topic], &subscription{holders: make(map[*feed]bool)})
			sub.holders[holder], sub.confirmed, t.content[topic] = true, true, sub
		}
	}
	return nil
}

// countWith returns the number of subscriptions if wanted were added.
func (c *filterClient) countWith(wanted criteria) (n int) {
	for _, t := range c.topics {
		n += len(t.content)
	}
	for pubsub, content := range wanted {
		for _, topic := range content {
			if t := c.topics[pubsub]; t == nil || t.content[topic] == nil {
				n++
			}
		}
	}
	return n
}

// send subscribes at the server of t, or at the first peer that accepts if t has none.
func (c *filterClient) send(ctx context.Context, pubsub string, t *filterTopic, content []string) error {
	servers := []peer.ID{t.server}
	if t.server == "" {
		servers = c.servers(filter.SubscribeProtocol, pubsub)
	}
	err := noService(filter.SubscribeProtocol)
	for _, server := range servers {
		conns := c.node.Host().Network().ConnsToPeer(server)
		if len(conns) == 0 {
			continue
		}
		err = askFilter(ctx, func(ctx context.Context) error {
			return c.node.FilterClient().Subscribe(ctx, server, pubsub, content...)
		})
		if err == nil {
			if t.server == "" {
				t.server, t.conn = server, conns[0]
			}
			break
		}
	}
	return err
}

// unsubscribe ends subscriptions of the filter routes. Those that a stream holds stay at the server.
func (c *filterClient) unsubscribe(ctx context.Context, unwanted criteria) error {
	if err := c.lock(ctx); err != nil {
		return err
	}
	defer c.unlock()
	return c.remove(ctx, polling, unwanted)
}

// unsubscribeAll ends all subscriptions of the filter routes.
func (c *filterClient) unsubscribeAll(ctx context.Context) error {
	if err := c.lock(ctx); err != nil {
		return err
	}
	defer c.unlock()
	if len(c.feeds.all()) > 0 && c.noRelay {
		return c.remove(ctx, polling, c.heldBy(polling))
	}
	servers := c.serversToAsk()
	clear(c.topics)
	c.unwatchUnheld()
	if len(servers) == 0 {
		return noService(filter.SubscribeProtocol)
	}
	var errs []error
	for _, server := range servers {
		errs = append(errs, askFilter(ctx, func(ctx context.Context) error { return c.node.FilterClient().UnsubscribeAll(ctx, server) }))
	}
	return errors.Join(errs...)
}

// release ends the subscriptions of a stream.
func (c *filterClient) release(f *feed) {
	ctx := context.Background() // each request has its timeout
	_ = c.lock(ctx)
	defer c.unlock()
	_ = c.remove(ctx, f, c.heldBy(f)) // the client discards pushes that a server goes on sending
}

func (c *filterClient) heldBy(holder *feed) criteria {
	held := make(criteria)
	for pubsub, t := range c.topics {
		for topic, sub := range t.content {
			if sub.holders[holder] {
				held[pubsub] = append(held[pubsub], topic)
			}
		}
	}
	return held
}

// remove takes a holder off subscriptions, and unsubscribes from those that nobody else holds.
// They are gone here whatever the server answers.
func (c *filterClient) remove(ctx context.Context, holder *feed, unwanted criteria) error {
	defer c.unwatchUnheld()
	var errs []error
	for pubsub, content := range unwanted {
		t := cmp.Or(c.topics[pubsub], new(filterTopic))
		content = slices.DeleteFunc(content, func(topic string) bool {
			if sub := t.content[topic]; sub != nil {
				if delete(sub.holders, holder); len(sub.holders) > 0 {
					return true
				}
			}
			delete(t.content, topic)
			return false
		})
		if len(t.content) == 0 {
			delete(c.topics, pubsub)
		}
		server := cmp.Or(append([]peer.ID{t.server}, c.servers(filter.SubscribeProtocol, pubsub)...)...)
		for part := range slices.Chunk(content, filter.MaxContentTopics) {
			if server == "" {
				errs = append(errs, noService(filter.SubscribeProtocol))
				break
			}
			errs = append(errs, askFilter(ctx, func(ctx context.Context) error {
				return c.node.FilterClient().Unsubscribe(ctx, server, pubsub, part...)
			}))
		}
	}
	return errors.Join(errs...)
}

// unwatchUnheld takes the content topics out of the cache that the filter routes no longer hold.
func (c *filterClient) unwatchUnheld() {
	held := make(map[string]bool)
	for _, content := range c.heldBy(polling) {
		for _, topic := range content {
			held[topic] = true
		}
	}
	for _, s := range c.pushed.selectors() {
		if !held[s.content] {
			c.pushed.unwatch(s)
		}
	}
}

// ping pings the servers for a request.
func (c *filterClient) ping(ctx context.Context) error {
	c.reach(ctx, filter.SubscribeProtocol, "")
	if err := c.lock(ctx); err != nil {
		return err
	}
	defer c.unlock()
	servers := c.serversToAsk()
	if len(servers) == 0 {
		return noService(filter.SubscribeProtocol)
	}
	var errs []error
	for _, server := range servers {
		if err := c.pingServer(ctx, server); err != nil {
			errs = append(errs, err)
			signal(c.wake)
		}
	}
	return errors.Join(errs...)
}

// serversInUse returns the servers that have subscriptions.
func (c *filterClient) serversInUse() []peer.ID {
	servers := make(map[peer.ID]bool)
	for _, t := range c.topics {
		servers[t.server] = true
	}
	delete(servers, "")
	return slices.Sorted(maps.Keys(servers))
}

// serversToAsk is serversInUse or, if there are none, one peer that has the protocol.
func (c *filterClient) serversToAsk() []peer.ID {
	if servers := c.serversInUse(); len(servers) > 0 {
		return servers
	}
	servers := c.servers(filter.SubscribeProtocol, "")
	return servers[:min(len(servers), 1)]
}

// askFilter makes one request to a connected filter server, and gives a refusal the server's status.
func askFilter(ctx context.Context, request func(context.Context) error) error {
	err := ask(network.WithNoDial(ctx, "only connected peers serve"), request)
	if refusal, ok := errors.AsType[*filter.StatusError](err); ok {
		return errorf(peerStatus(refusal.Code), "%s", cmp.Or(refusal.Desc, refusal.Error()))
	}
	if errors.Is(err, network.ErrNoConn) {
		return errorf(http.StatusServiceUnavailable, "%v", err)
	}
	return err
}
