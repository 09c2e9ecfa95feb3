package rest

import (
	"bufio"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/msgpath/msgpath/internal/testutil/leaktest"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/node"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

const (
	shard0 = "/waku/2/rs/3/0"
	shard1 = "/waku/2/rs/3/1"

	// With 8 shards, autosharding puts these content topics on shards 0 and 3.
	onShard0 = "/myapp/1/room/proto"
	onShard3 = "/toychat/2/huilong/proto"
)

// wakuNode returns the options of a service node on shard 0 of cluster 3.
func wakuNode() node.Options {
	return node.Options{Waku: &node.WakuOptions{Cluster: 3, Shards: []uint16{0}, ArchiveAnyTime: true}}
}

func lightNode() node.Options {
	return node.Options{Waku: &node.WakuOptions{Cluster: 3, NoRelay: true}}
}

// plainNode returns the options of a node that relays topics and is not in Waku mode.
func plainNode(topics ...string) (o node.Options) {
	o.Relay.Topics = topics
	return o
}

// api is a running node with its HTTP server.
type api struct {
	*Server
	t    *testing.T
	web  *httptest.Server
	stop func()
}

// listen serves the API of a node that does not run yet.
func listen(t *testing.T, o node.Options, options Options) *api {
	t.Helper()
	o.Listen = []string{"/ip4/127.0.0.1/tcp/0"}
	o.Relay.CheckSharing = true
	s, err := New(o, options)
	if err != nil {
		t.Fatal(err)
	}
	a := &api{Server: s, t: t, web: httptest.NewServer(s)}
	t.Cleanup(a.web.Close)
	return a
}

func start(t *testing.T, o node.Options, options Options) *api {
	t.Helper()
	return listen(t, o, options).run()
}

func (a *api) run() *api {
	a.t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- a.Run(ctx) }()
	select {
	case <-a.node.Ready():
	case err := <-ended:
		cancel()
		a.t.Fatal(err)
	}
	a.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			a.t.Error(err)
		}
		if !a.noRelay && a.node.Relay().SharingError() != nil {
			a.t.Error(a.node.Relay().SharingError())
		}
	})
	a.t.Cleanup(a.stop)
	return a
}

func (a *api) address() string {
	return fmt.Sprintf("%v/p2p/%v", a.node.AddrInfo().Addrs[0], a.node.ID())
}

// connect dials b, and waits until both have a mesh on the topics.
func (a *api) connect(b *api, topics ...string) {
	a.t.Helper()
	a.do("POST", "/admin/v1/peers", `["`+b.address()+`"]`).is(200, "OK")
	a.meshWith(b, topics...)
}

func (a *api) meshWith(b *api, topics ...string) {
	a.t.Helper()
	for _, topic := range topics {
		for _, side := range []*api{a, b} {
			if err := side.node.Relay().WaitMesh(p2ptest.Deadline(a.t), topic, 1); err != nil {
				a.t.Fatal(err)
			}
		}
	}
}

// An answer is an HTTP response or one line of a stream.
type answer struct {
	t       *testing.T
	request string
	code    int
	header  http.Header
	body    string
}

func (a *api) send(method, path, body string, header ...string) *http.Response {
	a.t.Helper()
	r, err := http.NewRequestWithContext(p2ptest.Deadline(a.t), method, a.web.URL+path, strings.NewReader(body))
	if err != nil {
		a.t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/json")
	for _, line := range header {
		name, value, _ := strings.Cut(line, ": ")
		r.Header.Set(name, value)
		if name == "Host" {
			r.Host = value
		}
	}
	response, err := a.web.Client().Do(r)
	if err != nil {
		a.t.Fatal(err)
	}
	return response
}

// do makes a request, and checks it and its answer against openapi.json. Headers are "Name: value".
func (a *api) do(method, path, body string, header ...string) answer {
	a.t.Helper()
	response := a.send(method, path, body, header...)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		a.t.Fatal(err)
	}
	got := answer{a.t, fmt.Sprintf("%s %.200s %.200s %v", method, path, body, header), response.StatusCode, response.Header, string(text)}
	if _, pattern := a.mux.Handler(response.Request); pattern != "" && method != http.MethodHead {
		if err := conforms(pattern, response.Request.URL.Query(), body, got); err != nil {
			a.t.Errorf("%s: openapi.json disagrees: %v", got.request, err)
		}
	}
	return got
}

func (a *api) get(path string) answer {
	a.t.Helper()
	return a.do("GET", path, "")
}

// is expects the status code and exactly this body. JSON is compared by value.
func (a answer) is(code int, body string) answer {
	a.t.Helper()
	if diff := cmp.Diff(parse(body), parse(a.body)); a.code != code || diff != "" {
		a.t.Fatalf("%s: status %d, want %d; body %.300s\n-want +got:\n%s", a.request, a.code, code, a.body, diff)
	}
	return a
}

// has expects the status code and a body that contains all fragments.
func (a answer) has(code int, fragments ...string) answer {
	a.t.Helper()
	for _, f := range append(fragments, "") {
		if a.code != code || !strings.Contains(a.body, f) {
			a.t.Fatalf("%s: %d %.2000s\nwant %d with %q", a.request, a.code, a.body, code, f)
		}
	}
	return a
}

// findAll returns the first submatch of each match of pattern in the body.
func (a answer) findAll(pattern string) (found []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(a.body, -1) {
		found = append(found, m[1])
	}
	return found
}

// parse decodes text as JSON, keeping numbers exact. If text is not JSON, parse returns it unchanged.
func parse(text string) (v any) {
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	if d.Decode(&v) != nil {
		return text
	}
	return v
}

func relayPath(topic string) string { return "/relay/v1/messages/" + url.PathEscape(topic) }

// msgJSON returns a message for the body of a request. If timestamp is 0, the server sets the timestamp.
func msgJSON(payload, contentTopic string, timestamp int64) string {
	return fmt.Sprintf(`{"payload":%q,"contentTopic":%q,"timestamp":%d}`, base64.StdEncoding.EncodeToString([]byte(payload)), contentTopic, timestamp)
}

// A streamReader reads the long-lived response to GET /msgpath/v1/messages.
type streamReader struct {
	t     *testing.T
	body  io.Closer
	lines *bufio.Reader
	first answer // the line that confirms the subscription
}

func (a *api) openStream(query string) *streamReader {
	a.t.Helper()
	response := a.send("GET", "/msgpath/v1/messages?"+query, "")
	a.t.Cleanup(func() { response.Body.Close() })
	r := &streamReader{t: a.t, body: response.Body, lines: bufio.NewReader(response.Body)}
	r.first = r.next().has(200, `"subscribed"`)
	return r
}

// next returns the next line that is no heartbeat.
func (r *streamReader) next() answer {
	r.t.Helper()
	for {
		line, err := r.lines.ReadString('\n')
		if err != nil {
			r.t.Fatalf("stream: %q: %v", line, err)
		}
		got := answer{r.t, "stream", 200, http.Header{"Content-Type": {"application/x-ndjson"}}, line}
		if err := conforms("GET /msgpath/v1/messages", nil, "", got); err != nil {
			r.t.Errorf("stream: openapi.json disagrees with %s: %v", line, err)
		}
		if line != "{}\n" {
			return got
		}
	}
}

// skip reads n messages. A message reaches the caches before the streams, so a poll after skip finds it.
func (r *streamReader) skip(n int) {
	r.t.Helper()
	for range n {
		r.next().has(200, `"messageHash"`)
	}
}
