package rest

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/filter"
)

// These values must suit two limits: a filter server forgets a silent subscriber after 5 minutes, and nwaku's server
// allows a subscriber 30 requests a minute.
const (
	defaultPingInterval = 30 * time.Second
	refreshRetryDelay   = 3 * time.Second
)

// keepAlive pings the filter servers until ctx ends. If a server has forgotten the node's subscriptions or is gone,
// keepAlive subscribes again, at the same server or at another one.
func (c *filterClient) keepAlive(ctx context.Context) {
	if c.node.FilterClient() == nil {
		return
	}
	stopWaking := c.wakeOnPeerChanges()
	defer stopWaking()
	interval := cmp.Or(c.options.pingInterval, defaultPingInterval)
	pings := time.NewTicker(interval)
	defer pings.Stop()
	var retry <-chan time.Time
	for {
		pingDue := false
		select {
		case <-pings.C:
			pingDue = true
		case <-retry:
		case <-c.wake:
		case <-ctx.Done():
			return
		}
		retry = nil
		if !c.refresh(ctx, pingDue) {
			retry = time.After(min(refreshRetryDelay, interval))
		}
	}
}

// wakeOnPeerChanges wakes keepAlive when a peer connects, disconnects or has announced its protocols. A slow
// subscriber blocks libp2p's event bus, and keepAlive can be slow because it waits for servers. So a separate
// goroutine reads the events.
func (c *filterClient) wakeOnPeerChanges() (stop func()) {
	events, err := c.node.Host().EventBus().Subscribe([]any{new(event.EvtPeerIdentificationCompleted), new(event.EvtPeerConnectednessChanged)})
	if err != nil {
		c.logger.Warn("a lost filter server will be noticed only by pings", "error", err)
		return func() {}
	}
	go func() {
		for range events.Out() {
			signal(c.wake)
		}
	}()
	return func() { _ = events.Close() }
}

// refresh sends the subscriptions again that have lost their server or that their server may have forgotten. If
// pingDue is set, it first pings the servers. It reports whether the servers have all subscriptions afterwards.
func (c *filterClient) refresh(ctx context.Context, pingDue bool) (complete bool) {
	if c.lock(ctx) != nil {
		return false
	}
	defer c.unlock()
	c.dropDisconnectedServers(ctx)
	for _, server := range c.serversInUse() {
		// Skip the ping if the loop below will resend subscriptions to this server. That request counts as a ping, and
		// go-waku's server allows only one request a second.
		if pingDue && c.allConfirmed(server) {
			_ = c.pingServer(ctx, server)
		}
	}
	complete = true
	for pubsub, t := range c.topics {
		c.leaveServerWithoutShard(ctx, pubsub, t)
		wasDetached := t.server == ""
		if err := c.sendUnconfirmed(ctx, pubsub, t); err != nil {
			c.logger.Debug("filter subscriptions not renewed", "topic", pubsub, "error", err)
			if StatusOf(err) != http.StatusTooManyRequests {
				c.dropServer(ctx, t.server, "the filter server did not renew the subscriptions")
			}
			complete = false
		} else if wasDetached {
			c.logger.Info("filter subscriptions restored", "topic", pubsub, "peer", t.server)
		}
	}
	return complete
}

// leaveServerWithoutShard unsubscribes t from its server if that server does not announce that it relays the shard
// pubsub, and another connected server does. Servers accept subscriptions even on a shard that they do not relay, so
// pings would go on succeeding while no message arrives.
func (c *filterClient) leaveServerWithoutShard(ctx context.Context, pubsub string, t *filterTopic) {
	server := t.server
	if server == "" || c.announcesShard(server, pubsub) {
		return
	}
	servers := c.connectedServers(filter.SubscribeProtocol, pubsub)
	if len(servers) == 0 || !c.announcesShard(servers[0], pubsub) {
		return
	}
	c.detach(pubsub, t, "the filter server did not relay the shard")
	for part := range slices.Chunk(t.unconfirmed(), filter.MaxContentTopics) {
		// After an error, filter.Client still discards the messages that the server pushes on these topics.
		_ = askFilterServer(ctx, func(ctx context.Context) error {
			return c.node.FilterClient().Unsubscribe(ctx, server, pubsub, part...)
		})
	}
}

// sendUnconfirmed sends the unconfirmed subscriptions of t, and marks those that a server accepts as confirmed.
func (c *filterClient) sendUnconfirmed(ctx context.Context, pubsub string, t *filterTopic) error {
	for part := range slices.Chunk(t.unconfirmed(), filter.MaxContentTopics) {
		if err := c.sendSubscribe(ctx, pubsub, t, part); err != nil {
			return err
		}
		for _, topic := range part {
			t.content[topic].confirmed = true
		}
	}
	return nil
}

// unconfirmed returns the content topics of the subscriptions that t.server is not known to have.
func (t *filterTopic) unconfirmed() (content []string) {
	for topic, sub := range t.content {
		if !sub.confirmed {
			content = append(content, topic)
		}
	}
	return content
}

func (c *filterClient) allConfirmed(server peer.ID) bool {
	for _, t := range c.topics {
		if t.server == server && len(t.unconfirmed()) > 0 {
			return false
		}
	}
	return true
}

// markUnconfirmed makes the next refresh resend all subscriptions to server instead of pinging it. subscribe calls it
// after adding a subscription: from then on a ping would succeed even if the server had forgotten the earlier
// subscriptions, and so would not reveal their loss.
func (c *filterClient) markUnconfirmed(server peer.ID) {
	for _, t := range c.topics {
		for _, sub := range t.content {
			sub.confirmed = sub.confirmed && t.server != server
		}
	}
}

func (c *filterClient) pingServer(ctx context.Context, server peer.ID) error {
	err := askFilterServer(ctx, func(ctx context.Context) error { return c.node.FilterClient().Ping(ctx, server) })
	switch {
	case err == nil, ctx.Err() != nil, StatusOf(err) == http.StatusTooManyRequests:
	case StatusOf(err) == http.StatusNotFound:
		c.dropServer(ctx, server, "the filter server had forgotten the subscriptions")
	default:
		c.dropServer(ctx, server, "the filter server did not answer a ping")
	}
	return err
}

func (c *filterClient) dropDisconnectedServers(ctx context.Context) {
	for _, t := range c.topics {
		if t.server != "" && t.conn.IsClosed() {
			c.dropServer(ctx, t.server, "the connection to the filter server was lost")
		}
	}
}

// dropServer detaches all topics from server. It does nothing if ctx has ended.
func (c *filterClient) dropServer(ctx context.Context, server peer.ID, reason string) {
	if server == "" || ctx.Err() != nil {
		return
	}
	for pubsub, t := range c.topics {
		if t.server == server {
			c.detach(pubsub, t, reason)
		}
	}
	// With a canceled context, UnsubscribeAll makes filter.Client forget its subscriptions at the server without
	// sending a request. If the client kept them, and this server came back after another had taken over, the client
	// would deliver each message twice.
	canceledCtx, cancel := context.WithCancel(ctx)
	cancel()
	_ = askFilterServer(canceledCtx, func(ctx context.Context) error {
		return c.node.FilterClient().UnsubscribeAll(ctx, server)
	})
}

// detach clears the server of t, so that keepAlive subscribes again. It also tells the message streams on the topic
// pubsub that they may have missed messages.
func (c *filterClient) detach(pubsub string, t *filterTopic, reason string) {
	c.logger.Warn("filter subscriptions lost", "topic", pubsub, "peer", t.server, "reason", reason)
	t.server, t.conn = "", nil
	for _, sub := range t.content {
		sub.confirmed = false
	}
	for _, f := range c.feeds.all() {
		if slices.Contains(f.pubsub, pubsub) {
			f.addGap(Gap{Reason: reason})
		}
	}
}
