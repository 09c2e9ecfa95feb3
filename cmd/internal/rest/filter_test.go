package rest

import (
	"fmt"
	"log/slog"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/msgpath/msgpath/filter"
	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
)

const (
	filterPath    = "/filter/v2/subscriptions"
	subscribeBody = `{"requestId":"1","contentFilters":["/chat/1/room/proto"],"pubsubTopic":"/waku/2/rs/3/0"}`
	okBody        = `{"requestId":"1","statusDesc":"OK"}`
)

// twoServers returns two service nodes that are mesh peers on shard0.
func twoServers(t *testing.T) (a, b *api) {
	a, b = start(t, wakuNode(), Options{}), start(t, wakuNode(), Options{})
	a.connect(b, shard0)
	return a, b
}

func TestFilter(t *testing.T) {
	t.Parallel()
	server, sender := twoServers(t)
	light := start(t, lightNode(), Options{})
	poll := "/filter/v2/messages/%2Fchat%2F1%2Froom%2Fproto"
	light.do("POST", filterPath, subscribeBody).has(503, `"requestId":"1"`, "no connected peer")
	light.get(poll).has(400, "Not subscribed")
	light.get(relayPath(shard0)).has(404, "--no-relay")

	light.connect(server)
	light.get(filterPath+"/7").has(404, `"requestId":"7"`, "peer has no subscriptions")
	light.do("POST", filterPath, subscribeBody).is(200, okBody)
	light.do("PUT", filterPath, `{"requestId":"1","contentFilters":["`+onShard0+`"]}`).is(200, okBody)
	light.get(filterPath+"/1").is(200, okBody)
	server.get("/admin/v1/filter/subscriptions").is(200, `[{"peerId":"`+light.node.ID().String()+`","filterCriteria":[
		{"pubsubTopic":"/waku/2/rs/3/0","contentTopic":"/chat/1/room/proto"},{"pubsubTopic":"/waku/2/rs/3/0","contentTopic":"/myapp/1/room/proto"}]}]`)

	stream := light.openStream("contentTopic=" + onShard0)
	sender.do("POST", relayPath(shard0), strings.TrimSuffix(hello, "}")+`,"proof":"AwQ="}`).is(200, "OK")
	sender.do("POST", relayPath(shard0), msgJSON("not subscribed", "t", 0)).is(200, "OK")
	sender.do("POST", relayPath(shard0), msgJSON("hi", onShard0, 0)).is(200, "OK")
	stream.next().has(200, onShard0)
	light.get("/filter/v2/messages/"+url.PathEscape(onShard0)).has(200, "aGk=")
	eventually(t, func() bool { held, _ := light.filterCache.stats(); return held == 1 })
	light.get(poll).is(200, "["+hello+"]")
	light.get(poll).is(200, "[]")

	// The DELETE routes do not remove the subscription of an open stream.
	light.do("DELETE", filterPath, subscribeBody).is(200, okBody)
	light.get(poll).has(400)
	light.do("DELETE", filterPath+"/all", `{"requestId":"1"}`).is(200, okBody)
	light.get("/filter/v2/messages/" + url.PathEscape(onShard0)).has(400)
	sender.do("POST", relayPath(shard0), msgJSON("hi", onShard0, 0)).is(200, "OK")
	stream.next().has(200, onShard0)
	stream.body.Close()
	eventually(t, func() bool { return server.get("/admin/v1/filter/subscriptions").body == "[]\n" })

	light.do("DELETE", filterPath, subscribeBody).has(404, "peer has no subscriptions")
	light.do("POST", filterPath, subscribeBody).is(200, okBody)
	light.do("DELETE", filterPath+"/all", `{"requestId":"1"}`).is(200, okBody)
	light.do("DELETE", filterPath+"/all", `{"requestId":"1"}`).has(404, "peer has no subscriptions")

	for _, body := range []string{`{`, `{"requestId":"1"}`, `{"contentFilters":["t"]}`, `{"requestId":1,"contentFilters":["t"]}`, `{"requestId":"1","contentFilters":["t"],"extra":1}`} {
		light.do("POST", filterPath, body).has(400, `"requestId":"unknown"`)
	}
	for topics, want := range map[string]string{"": "no content topic", `""`: "blank", strings.Repeat(`"t",`, 100) + `"t"`: "exceeds maximum content topics: 100"} {
		light.do("POST", filterPath, fmt.Sprintf(`{"requestId":"1","contentFilters":[%s],"pubsubTopic":%q}`, topics, shard0)).has(400, `"requestId":"1"`, want)
	}
}

// eventually polls until done returns true. Use it where there is no event to wait for.
func eventually(t *testing.T, done func() bool) {
	t.Helper()
	for tick, ctx := time.Tick(5*time.Millisecond), p2ptest.Deadline(t); !done(); {
		select {
		case <-tick:
		case <-ctx.Done():
			t.Fatal("the state was not reached")
		}
	}
}

func loggingLightNode(t *testing.T, o Options) (*api, p2ptest.Log) {
	log, options := make(p2ptest.Log, 10_000), lightNode()
	options.Logger = slog.New(log)
	return start(t, options, o), log
}

func TestForgottenSubscriptionsAreRestored(t *testing.T) {
	t.Parallel()
	server, sender := twoServers(t)
	light, log := loggingLightNode(t, Options{pingInterval: 100 * time.Millisecond})
	light.connect(server)
	stream := light.openStream("contentTopic=" + onShard0)
	if err := light.node.FilterClient().UnsubscribeAll(p2ptest.Deadline(t), server.node.ID()); err != nil { // the REST server does not learn of this
		t.Fatal(err)
	}
	stream.next().is(200, `{"gap":{"reason":"the filter server had forgotten the subscriptions"}}`)
	log.Await(t, "filter subscriptions restored")
	sender.do("POST", relayPath(shard0), msgJSON("hi", onShard0, 0)).is(200, "OK")
	stream.next().has(200, "aGk=")
}

func TestSilentServerIsReportedAsGap(t *testing.T) {
	testutil.Slow(t) // a ping times out on real sockets
	t.Parallel()
	server := start(t, wakuNode(), Options{})
	light := start(t, lightNode(), Options{pingInterval: 100 * time.Millisecond})
	light.connect(server)
	stream := light.openStream("contentTopic=" + onShard0)
	server.node.Host().SetStreamHandler(filter.SubscribeProtocol, func(network.Stream) {})
	stream.next().has(200, `{"gap":{"reason":"the filter server did not `) // continues "answer a ping" or "renew the subscriptions"
}

// A server answers pings again after any new subscription. That must not hide that it has forgotten an earlier one.
func TestNewSubscriptionDoesNotHideForgottenOnes(t *testing.T) {
	t.Parallel()
	server, light := start(t, wakuNode(), Options{}), start(t, lightNode(), Options{})
	light.connect(server)
	light.do("POST", filterPath, subscribeBody).is(200, okBody)
	if err := light.node.FilterClient().UnsubscribeAll(p2ptest.Deadline(t), server.node.ID()); err != nil {
		t.Fatal(err)
	}
	light.do("POST", filterPath, `{"requestId":"1","contentFilters":["`+onShard0+`"]}`).is(200, okBody)
	light.filters.refresh(p2ptest.Deadline(t), true)
	server.get("/admin/v1/filter/subscriptions").has(200, "/chat/1/room/proto", onShard0)
}

func TestSubscriptionsMoveToAnotherServer(t *testing.T) {
	t.Parallel()
	first := start(t, wakuNode(), Options{})
	second, sender := twoServers(t)
	light, log := loggingLightNode(t, Options{pingInterval: time.Hour})
	light.connect(first)
	light.do("POST", filterPath, subscribeBody).is(200, okBody)
	stream := light.openStream("pubsubTopic=" + shard0 + "&contentTopic=/chat/1/room/proto")
	first.stop()
	stream.next().has(200, `{"gap":{"reason":`)
	light.connect(second)
	log.Await(t, "filter subscriptions restored")
	sender.do("POST", relayPath(shard0), hello).is(200, "OK")
	stream.next().has(200, helloHash)
	light.get("/filter/v2/messages/%2Fchat%2F1%2Froom%2Fproto").is(200, "["+hello+"]")
}

func TestSubscriptionMovesToAServerOfItsShard(t *testing.T) {
	t.Parallel()
	elsewhere := wakuNode()
	elsewhere.Waku.Shards = []uint16{1}
	light, wrong := start(t, lightNode(), Options{pingInterval: 100 * time.Millisecond}), start(t, elsewhere, Options{})
	light.connect(wrong)
	stream := light.openStream("contentTopic=" + onShard0)
	stream.first.has(200, `"peers":0`)

	server, sender := twoServers(t)
	light.connect(server)
	stream.next().has(200, `"gap"`, "did not relay the shard")
	eventually(t, func() bool { return len(server.node.Filter().Subscriptions()) == 1 })
	wrong.get("/admin/v1/filter/subscriptions").is(200, `[]`)
	sender.do("POST", relayPath(shard0), msgJSON("hi", onShard0, 0)).is(200, "OK")
	stream.next().has(200, "aGk=")
}
