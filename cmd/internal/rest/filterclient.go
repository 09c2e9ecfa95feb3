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

// filterClient manages the node's subscriptions at filter servers. A subscription can have several users, called
// holders, and lasts until the last one gives it up. The /filter/v2 routes together are one holder, routesHolder. On
// a light client (a node without a relay), each open message stream is a holder too, identified by its *feed.
type filterClient struct {
	*Server
	// lockChan is the mutex for topics; it is a channel so that lock can give up when its context ends. It is held
	// during requests to filter servers, so that the servers get the requests in order.
	lockChan chan struct{}
	wake     chan struct{} // wakes keepAlive

	topics map[string]*filterTopic // by pubsub topic
}

// filterTopic holds the subscriptions on one pubsub topic, which are all at one server.
type filterTopic struct {
	server  peer.ID                  // "" while the topic has no server
	conn    network.Conn             // the connection to server; if it closes, messages that server pushes are lost
	content map[string]*subscription // the subscriptions by content topic; never empty
}

type subscription struct {
	holders   map[*feed]bool // not empty
	confirmed bool           // the server is known to have the subscription
}

// routesHolder, a nil *feed, is the holder of all subscriptions made through the filter routes.
var routesHolder *feed

func newFilterClient(s *Server) *filterClient {
	return &filterClient{
		Server:   s,
		lockChan: make(chan struct{}, 1),
		wake:     make(chan struct{}, 1),
		topics:   make(map[string]*filterTopic),
	}
}

func (c *filterClient) lock(ctx context.Context) error {
	select {
	case c.lockChan <- struct{}{}:
		return nil
	case <-ctx.Done():
		return errorf(http.StatusServiceUnavailable, "earlier filter requests are not answered yet")
	}
}

func (c *filterClient) unlock() { <-c.lockChan }

// subscribe subscribes to wanted on behalf of holder. It makes one request for each pubsub topic. If a request fails,
// the subscriptions made by the earlier requests remain.
func (c *filterClient) subscribe(ctx context.Context, holder *feed, wanted criteria) error {
	c.findServer(ctx, filter.SubscribeProtocol, "") // dials a server if none is connected
	if err := c.lock(ctx); err != nil {
		return err
	}
	defer c.unlock()
	defer c.unwatchUnheld()
	if n := c.countSubscriptionsWith(wanted); n > maxSubscriptions {
		return errorf(http.StatusServiceUnavailable, "that would be %d subscriptions: want at most %d", n, maxSubscriptions)
	}
	c.dropDisconnectedServers(ctx)
	for pubsub, content := range wanted {
		t := cmp.Or(c.topics[pubsub], &filterTopic{content: make(map[string]*subscription)})
		if holder == routesHolder { // watch first: the server may push a message before it answers the request
			for _, topic := range content {
				c.filterCache.watch(selector{content: topic})
			}
		}
		if err := c.sendSubscribe(ctx, pubsub, t, content); err != nil {
			return err
		}
		c.markUnconfirmed(t.server)
		c.topics[pubsub] = t
		for _, topic := range content {
			sub := cmp.Or(t.content[topic], &subscription{holders: make(map[*feed]bool)})
			sub.holders[holder] = true
			sub.confirmed = true
			t.content[topic] = sub
		}
	}
	return nil
}

// countSubscriptionsWith returns how many subscriptions there would be after adding wanted.
func (c *filterClient) countSubscriptionsWith(wanted criteria) (n int) {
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

// sendSubscribe subscribes to content at t.server. If t has no server, the first peer that accepts becomes its server.
func (c *filterClient) sendSubscribe(ctx context.Context, pubsub string, t *filterTopic, content []string) error {
	servers := []peer.ID{t.server}
	if t.server == "" {
		servers = c.connectedServers(filter.SubscribeProtocol, pubsub)
	}
	err := noServerError(filter.SubscribeProtocol)
	for _, server := range servers {
		conns := c.node.Host().Network().ConnsToPeer(server)
		if len(conns) == 0 {
			continue
		}
		err = askFilterServer(ctx, func(ctx context.Context) error {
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

// unsubscribe ends the unwanted subscriptions of the filter routes. A subscription that a stream also holds stays
// active at the server.
func (c *filterClient) unsubscribe(ctx context.Context, unwanted criteria) error {
	if err := c.lock(ctx); err != nil {
		return err
	}
	defer c.unlock()
	return c.removeHolder(ctx, routesHolder, unwanted)
}

// unsubscribeAll ends all subscriptions of the filter routes.
func (c *filterClient) unsubscribeAll(ctx context.Context) error {
	if err := c.lock(ctx); err != nil {
		return err
	}
	defer c.unlock()
	if len(c.feeds.all()) > 0 && c.noRelay { // UnsubscribeAll would end the streams' subscriptions too
		return c.removeHolder(ctx, routesHolder, c.heldBy(routesHolder))
	}
	servers := c.serversToAsk()
	clear(c.topics)
	c.unwatchUnheld()
	if len(servers) == 0 {
		return noServerError(filter.SubscribeProtocol)
	}
	var errs []error
	for _, server := range servers {
		errs = append(errs, askFilterServer(ctx, func(ctx context.Context) error {
			return c.node.FilterClient().UnsubscribeAll(ctx, server)
		}))
	}
	return errors.Join(errs...)
}

// unsubscribeStream ends the subscriptions of the stream whose feed is f.
func (c *filterClient) unsubscribeStream(f *feed) {
	ctx := context.Background() // askFilterServer adds a timeout to each request
	_ = c.lock(ctx)
	defer c.unlock()
	_ = c.removeHolder(ctx, f, c.heldBy(f)) // after an error, filter.Client still discards these topics' messages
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

// removeHolder removes holder from the unwanted subscriptions, and unsubscribes from those that have no other holder.
// It deletes those subscriptions from c.topics even if the request to the server fails.
func (c *filterClient) removeHolder(ctx context.Context, holder *feed, unwanted criteria) error {
	defer c.unwatchUnheld()
	var errs []error
	for pubsub, content := range unwanted {
		t := cmp.Or(c.topics[pubsub], new(filterTopic))
		content = slices.DeleteFunc(content, func(topic string) bool {
			if sub := t.content[topic]; sub != nil {
				delete(sub.holders, holder)
				if len(sub.holders) > 0 {
					return true
				}
			}
			delete(t.content, topic)
			return false
		})
		if len(t.content) == 0 {
			delete(c.topics, pubsub)
		}
		// Ask t.server or, if t has none, the first connected filter server.
		server := cmp.Or(append([]peer.ID{t.server}, c.connectedServers(filter.SubscribeProtocol, pubsub)...)...)
		for part := range slices.Chunk(content, filter.MaxContentTopics) {
			if server == "" {
				errs = append(errs, noServerError(filter.SubscribeProtocol))
				break
			}
			errs = append(errs, askFilterServer(ctx, func(ctx context.Context) error {
				return c.node.FilterClient().Unsubscribe(ctx, server, pubsub, part...)
			}))
		}
	}
	return errors.Join(errs...)
}

// unwatchUnheld makes filterCache stop keeping messages of the content topics to which the filter routes are no
// longer subscribed.
func (c *filterClient) unwatchUnheld() {
	held := make(map[string]bool)
	for _, content := range c.heldBy(routesHolder) {
		for _, topic := range content {
			held[topic] = true
		}
	}
	for _, s := range c.filterCache.watchedSelectors() {
		if !held[s.content] {
			c.filterCache.unwatch(s)
		}
	}
}

// ping pings the filter servers on behalf of an HTTP request. A failed ping wakes keepAlive.
func (c *filterClient) ping(ctx context.Context) error {
	c.findServer(ctx, filter.SubscribeProtocol, "") // dials a server if none is connected
	if err := c.lock(ctx); err != nil {
		return err
	}
	defer c.unlock()
	servers := c.serversToAsk()
	if len(servers) == 0 {
		return noServerError(filter.SubscribeProtocol)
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

// serversInUse returns the servers at which the node has subscriptions.
func (c *filterClient) serversInUse() []peer.ID {
	servers := make(map[peer.ID]bool)
	for _, t := range c.topics {
		servers[t.server] = true
	}
	delete(servers, "")
	return slices.Sorted(maps.Keys(servers))
}

// serversToAsk returns the servers at which the node has subscriptions. If there are none, it returns the first of the
// connected filter servers, or an empty slice if none is connected.
func (c *filterClient) serversToAsk() []peer.ID {
	if servers := c.serversInUse(); len(servers) > 0 {
		return servers
	}
	servers := c.connectedServers(filter.SubscribeProtocol, "")
	return servers[:min(len(servers), 1)]
}

// askFilterServer makes one request to a filter server without dialing it. If the server refuses, the error is a
// StatusError with the server's status.
func askFilterServer(ctx context.Context, request func(context.Context) error) error {
	err := askPeer(network.WithNoDial(ctx, "only connected peers serve"), request)
	if refusal, ok := errors.AsType[*filter.StatusError](err); ok {
		return errorf(peerCodeToHTTPStatus(refusal.Code), "%s", cmp.Or(refusal.Desc, refusal.Error()))
	}
	if errors.Is(err, network.ErrNoConn) {
		return errorf(http.StatusServiceUnavailable, "%v", err)
	}
	return err
}
