package rest

import (
	"context"
	_ "embed"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

// The routes that package restclient uses.
const (
	StorePath    = "/store/v3/messages"
	MessagesPath = "/msgpath/v1/messages"
)

// A route answers a request, or returns an error to be answered in plain text.
type route struct {
	pattern string // for http.ServeMux
	serve   func(*Server, http.ResponseWriter, *http.Request) error
	needs   need
}

var errPublishTime = fmt.Errorf("the node had no room for the message within %v of the request: try again", publishTime)

func (r route) publishes() bool {
	return strings.HasPrefix(r.pattern, "POST ") && strings.Contains(r.pattern, "/message")
}

// limit returns the context of a request that has just arrived.
func (r route) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	if r.publishes() {
		return context.WithTimeoutCause(ctx, publishTime, errPublishTime)
	}
	return context.WithTimeout(ctx, requestTime)
}

// need is what a route requires of the node.
type need int

const (
	nothing      need = iota
	running           // 503 while the node starts or stops
	relaying          // 404 without relay
	wakuMode          // 404 outside Waku mode
	autosharding      // both
)

var routes = []route{
	{"POST /relay/v1/subscriptions", (*Server).joinTopics, relaying},
	{"DELETE /relay/v1/subscriptions", (*Server).leaveTopics, relaying},
	{"GET /relay/v1/messages/{pubsubTopic}", (*Server).pollTopic, relaying},
	{"POST /relay/v1/messages/{pubsubTopic}", (*Server).publishOnTopic, relaying},
	{"POST /relay/v1/auto/subscriptions", (*Server).joinContentTopics, autosharding},
	{"DELETE /relay/v1/auto/subscriptions", (*Server).leaveContentTopics, autosharding},
	{"GET /relay/v1/auto/messages/{contentTopic}", (*Server).pollContentTopic, autosharding},
	{"POST /relay/v1/auto/messages", (*Server).publishOnShard, autosharding},

	{"GET " + StorePath, (*Server).queryStore, running},

	{"POST /filter/v2/subscriptions", (*Server).subscribeFilter, wakuMode},
	{"PUT /filter/v2/subscriptions", (*Server).subscribeFilter, wakuMode},
	{"DELETE /filter/v2/subscriptions", (*Server).unsubscribeFilter, wakuMode},
	{"DELETE /filter/v2/subscriptions/all", (*Server).unsubscribeFilterAll, wakuMode},
	{"GET /filter/v2/subscriptions/{requestId}", (*Server).pingFilter, wakuMode},
	{"GET /filter/v2/messages/{contentTopic}", (*Server).pollFilter, wakuMode},

	{"POST /lightpush/v3/message", (*Server).lightPush, wakuMode},
	{"POST /lightpush/v1/message", (*Server).lightPushLegacy, wakuMode},

	{"GET /health", (*Server).health, nothing},
	{"GET /info", (*Server).info, running},
	{"GET /debug/v1/info", (*Server).info, running},
	{"GET /version", (*Server).version, nothing},
	{"GET /debug/v1/version", (*Server).version, nothing},

	{"GET /admin/v1/peers", (*Server).allPeers, running},
	{"POST /admin/v1/peers", (*Server).connectPeers, running},
	{"GET /admin/v1/peer/{peerId}", (*Server).onePeer, running},
	{"GET /admin/v1/peers/service", (*Server).servicePeers, running},
	{"GET /admin/v1/peers/connected", (*Server).connectedPeers, running},
	{"GET /admin/v1/peers/connected/on/{shard}", (*Server).connectedPeers, running},
	{"GET /admin/v1/peers/relay", (*Server).relayPeers, running},
	{"GET /admin/v1/peers/relay/on/{shard}", (*Server).relayPeers, running},
	{"GET /admin/v1/peers/mesh", (*Server).meshPeers, running},
	{"GET /admin/v1/peers/mesh/on/{shard}", (*Server).meshPeers, running},
	{"GET /admin/v1/peers/stats", (*Server).peerStats, running},
	{"GET /admin/v1/filter/subscriptions", (*Server).filterSubscribers, running},
	{"POST /admin/v1/log-level/{level}", (*Server).setLogLevel, nothing},

	{"POST " + MessagesPath, (*Server).publish, running},
	{"GET " + MessagesPath, (*Server).stream, running},
	{"GET /openapi.json", (*Server).openAPI, nothing},
}

// statusPaths are those of node.Node.Handler. They are read-only, and monitoring reaches them
// without a token and by any name.
var statusPaths = []string{"/metrics", "/healthz", "/readyz"}

// groups are the first segments below which an unknown route is 404. nwaku answers 400 elsewhere.
var groups = []string{"relay", "store", "filter", "lightpush", "admin", "debug", "msgpath"}

// ServeHTTP serves the API and the routes of [node.Node.Handler], before, during and after Run.
// The http.Server must bound the time to read a request and to write an answer. A stream lifts
// these bounds for itself.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if slices.Contains(statusPaths, r.URL.Path) {
		s.status.ServeHTTP(w, r)
		return
	}
	if !s.guard.admit(w, r) {
		return
	}
	group, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	_, topic, _ := strings.Cut(r.URL.EscapedPath(), "/messages/")
	switch _, pattern := s.mux.Handler(r); {
	case pattern == "" && !slices.Contains(groups, group):
		fail(w, errorf(http.StatusBadRequest, "no such route: see /openapi.json"))
	case strings.Contains(topic, "/"): // the mux would redirect "//", which curl and its like take for success
		fail(w, errorf(http.StatusNotFound, "no such route: write each / of a topic as %%2F"))
	default:
		s.mux.ServeHTTP(w, r)
	}
}

func (s *Server) newMux() *http.ServeMux {
	mux := http.NewServeMux()
	for _, route := range routes {
		mux.HandleFunc(route.pattern, func(w http.ResponseWriter, r *http.Request) {
			if err := s.serve(route, w, r); err != nil {
				fail(w, err)
			}
		})
	}
	return mux
}

func (s *Server) serve(route route, w http.ResponseWriter, r *http.Request) error {
	if r.Method == http.MethodHead && route.needs != nothing { // a poll would empty the cache and deliver nothing
		w.Header().Set("Allow", http.MethodGet)
		return errorf(http.StatusMethodNotAllowed, "use GET")
	}
	if err := s.check(route.needs); err != nil {
		return err
	}
	if route.needs == nothing || route.pattern == "GET "+MessagesPath { // /health answers in every state
		return route.serve(s, w, r)
	}
	slots := s.requests
	if route.pattern == "GET "+StorePath {
		slots = s.queries
	}
	ctx, cancel := route.limit(r.Context())
	defer cancel()
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
	case <-ctx.Done():
		return errorf(http.StatusServiceUnavailable, "the node is busy with %d other requests", cap(slots))
	}
	if route.publishes() {
		deadline, _ := ctx.Deadline()
		return s.serveUpload(route, w, r, time.Until(deadline))
	}
	return route.serve(s, w, r.WithContext(ctx))
}

// serveUpload receives the body of r, and only then starts the time that the request has left. A slow link is no
// sign of overload, and would be as slow in a retry.
func (s *Server) serveUpload(route route, w http.ResponseWriter, r *http.Request, left time.Duration) error {
	body, err := s.awaitBody(w, r)
	ctx, cancel := context.WithTimeoutCause(r.Context(), left, errPublishTime)
	defer cancel()
	r = r.WithContext(ctx)
	r.Body = &upload{ReadCloser: r.Body, body: body, err: err}
	return route.serve(s, w, r)
}

func (s *Server) check(n need) error {
	switch {
	case n == nothing:
		return nil
	case (n == relaying || n == autosharding) && s.noRelay:
		return errorf(http.StatusNotFound, "the node runs with --no-relay: use the routes of light push and filter")
	case (n == wakuMode || n == autosharding) && s.node.Waku() == nil:
		return errorf(http.StatusNotFound, "this route needs a node with --network waku")
	}
	return s.running()
}

//go:embed openapi.json
var openAPIDocument []byte

func (s *Server) openAPI(w http.ResponseWriter, _ *http.Request) error {
	writeHeader(w, http.StatusOK, "application/json")
	_, _ = w.Write(openAPIDocument)
	return nil
}
