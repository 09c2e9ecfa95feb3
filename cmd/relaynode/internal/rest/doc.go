// Package rest is the HTTP API of a node, in nwaku's dialect. openapi.json describes the routes,
// and package restclient uses them.
//
// [New] makes a node together with its [Server], because the server must see the node's messages
// from the first one on. [Server.Run] runs the node. The caller listens, and gives the Server to an
// http.Server. Outside Waku mode the routes of autosharding, filter and light push answer 404.
//
// # Access
//
// A request must name the server's own address, localhost or one of Options.Hosts, come from no web
// page or one of Options.Origins, and have Options.Token if there is one. The caller must require a
// token before it listens on another address than loopback. /metrics, /healthz and /readyz are open.
//
// # Polling and streaming
//
// nwaku's routes poll a small cache, and a poll removes what it returns. Messages that the cache
// drops are counted in the metrics, and in a header of the next poll. GET /msgpath/v1/messages
// streams instead: each stream has its own queue, and a line for each gap. A slow reader never
// slows the node. What a restarted node fetches from before its start waits in a second queue of the same size,
// which is sent while the first is empty.
//
// # Publishing
//
// 200 means that the message is queued for at least one subscribed peer, that a light push server
// has said so, or that the same message has passed the node before. It is no receipt. Without a peer,
// the routes of /relay/v1 answer 200 as nwaku does, and POST /msgpath/v1/messages answers 412.
//
// # Service peers
//
// A route that needs another node prefers a connected peer that names the shard, then one from --peer
// or POST /admin/v1/peers. If none is connected, or all refuse a light push, it dials the peers from
// those two sources. A node with a relay also redials a lost peer of POST /admin/v1/peers, for
// 3 hours. That route's 200 does not say that the peer is of this
// cluster. Filter servers are pinged every 30 s. A subscription is renewed, there or at another peer,
// when its server forgets it, disconnects, or does not relay the shard while another peer does.
//
// # Minor differences from nwaku
//
// docs/rest.md has the main ones.
//
//   - Polling a content topic that is not subscribed, on a relayed shard, answers 200. nwaku answers 404
//     until the topic's first message.
//   - A pubsub topic of another cluster gets 400. nwaku checks only its form.
//   - The admin routes are always on. nwaku needs --rest-admin.
//   - GET /filter/v2/subscriptions/ without a request id gets 404. nwaku's tests expect a ping or
//     "bad request id".
//   - A negative pageSize gets 400. nwaku's tests expect the default.
//   - A body above the limit gets 413. nwaku's limit is 16 MiB.
//   - connectionStatus is Connected when every joined topic has a peer, or when a light client has a filter
//     server and a light push server.
//
// # Limits
//
// A body has at most 4 MiB, or twice the largest message. 8 store queries and 128 other requests
// run at once, each for 20 s from its arrival, or 5 s if it publishes. Another node has 5 s to answer. There are
// at most 64 streams, each with 32 MiB in a queue, and 2,048 subscriptions for relay and for filter.
package rest
