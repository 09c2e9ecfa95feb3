package rest

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
)

// storeNode returns a node with an archive, a peer of it without one, and a function that publishes
// messages and waits until they are stored.
func storeNode(t *testing.T) (server, peer *api, publish func(messages ...string)) {
	commits := make(chan int, 1000)
	o := wakuNode()
	o.Archive, o.Committed = "memory", func(n int, _ time.Duration, _ error) { commits <- n }
	server, peer = start(t, o, Options{}), start(t, wakuNode(), Options{})
	peer.get("/store/v3/messages").has(412, "no archive")
	peer.connect(server, shard0)
	return server, peer, func(messages ...string) {
		for _, m := range messages {
			peer.do("POST", relayPath(shard0), m).is(200, "OK")
		}
		for left := len(messages); left > 0; {
			select {
			case n := <-commits:
				left -= n
			case <-p2ptest.Deadline(t).Done():
				t.Fatalf("%d messages are not stored", left)
			}
		}
	}
}

func TestStore(t *testing.T) {
	t.Parallel()
	server, peer, publish := storeNode(t)
	stranger := start(t, lightNode(), Options{})
	server.get("/store/v3/messages").is(200, `{"requestId":"","statusCode":200,"statusDesc":"OK","messages":[]}`)
	messages := []string{hello}
	for i := range int64(104) {
		messages = append(messages, msgJSON("hi", fmt.Sprint("t", i%3), i+1))
	}
	publish(messages...)

	for a, path := range map[*api]string{
		server:   "/store/v3/messages?peerAddr=&",
		peer:     "/store/v3/messages?",
		stranger: "/store/v3/messages?peerAddr=" + url.QueryEscape(server.address()) + "&",
	} {
		a.get(path+"hashes="+helloHash).is(200, `{"requestId":"","statusCode":200,"statusDesc":"OK","messages":[{"messageHash":"`+helloHash+`"}]}`)
		a.get(path+"includeData=true&hashes="+helloHash[2:]+",0x"+strings.Repeat("0", 64)).is(200,
			`{"requestId":"","statusCode":200,"statusDesc":"OK","messages":[{"messageHash":"`+helloHash+`","message":`+hello+`,"pubsubTopic":"/waku/2/rs/3/0"}]}`)
		for query, want := range map[string]string{
			"startTime=3&endTime=5":                       "[3 4 5]",
			"startTime=-1&endTime=0&pageSize=2":           "[1 2]",
			"contentTopics=t0,t2&endTime=6":               "[1 3 4 6]",
			"ascending=false&endTime=9&pageSize=2":        "[8 9]",
			"ascending=True&endTime=9&pageSize=2":         "[1 2]",
			"pubsubTopic=/waku/2/rs/3/1":                  "[]",
			"pubsubTopic=/waku/2/rs/3/0&endTime=1&cursor": "[1]",
		} {
			if got := fmt.Sprint(a.get(path + "includeData=true&" + query).has(200).findAll(`"timestamp":(\d+)`)); got != want {
				t.Errorf("%s%s: timestamps %s, want %s", path, query, got, want)
			}
		}
		for query, want := range map[string]int{"": 20, "pageSize=0": 20, "pageSize=1000": 100} {
			if got := a.get(path + query).findAll(`"messageHash":"(\w+)"`); len(got) != want {
				t.Errorf("%s%s: %d entries, want %d", path, query, len(got), want)
			}
		}
		cursor := a.get(path + "pageSize=100").findAll(`"paginationCursor":"(0x[0-9a-f]{64})"`)[0]
		if last := a.get(path + "cursor=" + cursor); len(last.findAll(`"messageHash":"(\w+)"`)) != 5 || strings.Contains(last.body, "paginationCursor") {
			t.Errorf("%s: the last page is %s", path, last.body)
		}
		for query, want := range map[string]string{"cursor=" + strings.Repeat("1", 64): "cursor not found", "contentTopics=1,2,3,4,5,6,7,8,9,10,11": "content topics"} {
			if a == server {
				a.get(path+query).has(500, want)
			} else {
				a.get(path+query).has(502, want) // a 200 without a cursor would look like the last page
			}
		}
	}
	for query, want := range map[string]string{
		"ascending=no": "ascending", "includeData=perhaps": "includeData",
		"pageSize=-1": "pageSize", "startTime=1.5": "startTime", "endTime=now": "endTime",
		"hashes=0x0102": "invalid hash length", "cursor=xyz": "cursor", "peerAddr=/ip4/127.0.0.1/tcp/1": "/p2p/ID", "contentTopics=%zz": "escape",
	} {
		server.get("/store/v3/messages?"+query).has(400, want)
	}
	address := url.QueryEscape(server.address())
	server.get("/store/v3/messages?peerAddr="+address).has(200, "messageHash")
	server.stop()
	unconnected := start(t, lightNode(), Options{}) // stranger may not have noticed yet that its connection has ended
	unconnected.get("/store/v3/messages?peerAddr=" + address).has(500)
}
