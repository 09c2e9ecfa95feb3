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

// Servers forget a subscriber after 5 minutes, and nwaku allows it 30 requests a minute.
const (
	pingEvery  = 30 * time.Second
	retryEvery = 3 * time.Second
)

// keepAlive pings the filter servers until ctx ends. It subscribes again when a server has
// forgotten the node or is gone, at the same peer or at another.
func (c *filterClient) keepAlive(ctx context.Context) {
	if c.node.FilterClient() == nil {
		return
	}
	defer c.wakeOnPeerChanges()()
	every := cmp.Or(c.options.pingEvery, pingEvery)
	pings := time.NewTicker(every)
	defer pings.Stop()
	var retry <-chan time.Time
	for {
		ping := false
		select {
		case <-pings.C:
			ping = true
		case <-retry:
		case <-c.wake:
		case <-ctx.Done():
			return
		}
		if retry = nil; !c.refresh(ctx, ping) {
			retry = time.After(min(retryEvery, every))
		}
	}
}

// wakeOnPeerChanges wakes keepAlive when a peer leaves or has named its protocols. The event bus
// waits for its subscribers, so the events are read apart from the requests.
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

// refresh restores the subscriptions, and reports whether the servers have all of them.
func (c *filterClient) refresh(ctx context.Context, ping bool) (complete bool) {
	if c.lock(ctx) != nil {
		return false
	}
	defer c.unlock()
	c.noticeDisconnects(ctx)
	for _, server := range c.serversInUse() {
		if ping && c.allConfirmed(server) { // a subscription counts as a ping, and go-waku allows one request a second
			_ = c.pingServer(ctx, server)
		}
	}
	complete = true
	for pubsub, t := range c.topics {
		c.leaveOtherShard(ctx, pubsub, t)
		lost := t.server == ""
		if err := c.confirm(ctx, pubsub, t); err != nil {
			c.logger.Debug("filter subscriptions not renewed", "topic", pubsub, "error", err)
			if StatusOf(err) != http.StatusTooManyRequests {
				c.lose(ctx, t.server, "the filter server did not renew the subscriptions")
			}
			complete = false
		} else if lost {
			c.logger.Info("filter subscriptions restored", "topic", pubsub, "peer", t.server)
		}
	}
	return complete
}

// leaveOtherShard takes t from a server that does not name its shard, once another does. Servers
// accept subscriptions on any topic, so pings would go on succeeding while nothing arrives.
func (c *filterClient) leaveOtherShard(ctx context.Context, pubsub string, t *filterTopic) {
	server := t.server
	if server == "" || c.namesShard(server, pubsub) {
		return
	}
	if better := c.servers(filter.SubscribeProtocol, pubsub); len(better) == 0 || !c.namesShard(better[0], pubsub) {
		return
	}
	c.detach(pubsub, t, "the filter server did not relay the shard")
	for part := range slices.Chunk(t.unconfirmed(), filter.MaxContentTopics) {
		_ = askFilter(ctx, func(ctx context.Context) error { // the client discards pushes that a server goes on sending
			return c.node.FilterClient().Unsubscribe(ctx, server, pubsub, part...)
		})
	}
}

// confirm sends the subscriptions of t that are not confirmed.
func (c *filterClient) confirm(ctx context.Context, pubsub string, t *filterTopic) error {
	for part := range slices.Chunk(t.unconfirmed(), filter.MaxContentTopics) {
		if err := c.send(ctx, pubsub, t, part); err != nil {
			return err
		}
		for _, topic := range part {
			t.content[topic].confirmed = true
		}
	}
	return nil
}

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

// doubt has the subscriptions at a server sent again in place of the next ping. After a new
// subscription a ping succeeds even if the server had forgotten the earlier ones.
func (c *filterClient) doubt(server peer.ID) {
	for _, t := range c.topics {
		for _, sub := range t.content {
			sub.confirmed = sub.confirmed && t.server != server
		}
	}
}

func (c *filterClient) pingServer(ctx context.Context, server peer.ID) error {
	err := askFilter(ctx, func(ctx context.Context) error { return c.node.FilterClient().Ping(ctx, server) })
	switch {
	case err == nil, ctx.Err() != nil, StatusOf(err) == http.StatusTooManyRequests:
	case StatusOf(err) == http.StatusNotFound:
		c.lose(ctx, server, "the filter server had forgotten the subscriptions")
	default:
		c.lose(ctx, server, "the filter server did not answer a ping")
	}
	return err
}

func (c *filterClient) noticeDisconnects(ctx context.Context) {
	for _, t := range c.topics {
		if t.server != "" && t.conn.IsClosed() {
			c.lose(ctx, t.server, "the connection to the filter server was lost")
		}
	}
}

// lose detaches all subscriptions from a server.
func (c *filterClient) lose(ctx context.Context, server peer.ID, reason string) {
	if server == "" || ctx.Err() != nil {
		return
	}
	for pubsub, t := range c.topics {
		if t.server == server {
			c.detach(pubsub, t, reason)
		}
	}
	// The client forgets the server without asking it. Otherwise it would deliver each message
	// twice if this server came back after another had taken over.
	ended, cancel := context.WithCancel(ctx)
	cancel()
	_ = askFilter(ended, func(ctx context.Context) error { return c.node.FilterClient().UnsubscribeAll(ctx, server) })
}

// detach leaves t without a server, so that keepAlive places it anew, and tells its streams of the gap.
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
