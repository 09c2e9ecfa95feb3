package rest

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const token = "0123456789abcdef0123"

func TestEveryRouteIsGuarded(t *testing.T) {
	t.Parallel()
	a := start(t, wakuNode(), Options{Token: token})
	for _, r := range routes {
		method, path, _ := strings.Cut(regexp.MustCompile(`{\w+}`).ReplaceAllString(r.pattern, "0"), " ")
		a.do(method, path, "").has(401, "Bearer")
		a.do(method, path, "", "Authorization: Bearer "+token, "Host: other.example").has(403, "--rest-allow-host")
		a.do(method, path, "", "Authorization: Bearer "+token, "Origin: https://other.example").has(403, "--rest-allow-origin")
	}
	for _, wrong := range []string{token, "Basic " + token, "Bearer ", "Bearer " + token[1:], "Bearer " + token + "0", "Bearer " + strings.ToUpper(token)} {
		a.do("GET", "/version", "", "Authorization: "+wrong).has(401)
	}
	a.do("GET", "/version", "", "Authorization: bearer "+token).is(200, "unknown")
	a.do("GET", "/version", "", "Authorization: Bearer "+token, "Host: 0.0.0.0:8645").is(200, "unknown")
	for path, want := range map[string]string{"/metrics": "msgpath_connected_peers 0", "/healthz": "ok", "/readyz": "ok"} {
		a.do("GET", path, "", "Host: prometheus.example").has(200, want)
		a.do("POST", path, "").has(405)
	}
}

func TestHostHeaderIsChecked(t *testing.T) {
	t.Parallel()
	s := listen(t, plainNode(), Options{Hosts: []string{"Node.example", "[2001:db8::1]"}})
	for host, want := range map[string]int{
		"localhost": 200, "LOCALHOST.:80": 200, "127.0.0.1:1": 200, "[::1]:8645": 200,
		"0.0.0.0:8645": 403, "[::]:8645": 403, "[::ffff:7f00:1]:8645": 403,
		"192.0.2.7:8645": 200, "node.example:443": 200, "[2001:DB8:0::1]:8645": 200,
		"": 403, "192.0.2.8:8645": 403, "localhost.other.example": 403, "127.0.0.1.other.example": 403, "sub.node.example": 403,
	} {
		// No socket is involved: the address stands for the local address on which the request arrived.
		ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.ParseIP("192.0.2.7"), Port: 8645})
		r, w := httptest.NewRequestWithContext(ctx, "GET", "/version", nil), httptest.NewRecorder()
		r.Host = host
		s.ServeHTTP(w, r)
		if w.Code != want {
			t.Errorf("Host %q: status %d, want %d", host, w.Code, want)
		}
	}
}

func TestOrigins(t *testing.T) {
	t.Parallel()
	a := listen(t, plainNode(), Options{Token: token, Origins: []string{"https://App.example/", "http://localhost:*", "https://a.example:443", "http://b.example:80", "http://c.example:443"}})
	for origin, allowed := range map[string]bool{
		"https://app.example": true, "http://localhost": true, "http://localhost:5173": true,
		"https://a.example": true, "http://b.example": true, "http://c.example:443": true, "http://c.example": false,
		"http://app.example": false, "https://app.example:444": false, "https://app.example.other.example": false,
		"http://localhost.other.example": false, "http://localhost:1.other.example": false, "null": false,
	} {
		preflight := a.do("OPTIONS", "/relay/v1/subscriptions", "", "Origin: "+origin, "Access-Control-Request-Method: DELETE")
		request := a.do("GET", "/version", "", "Origin: "+origin, "Authorization: Bearer "+token)
		withoutToken := a.do("GET", "/version", "", "Origin: "+origin)
		for code, got := range map[int]answer{204: preflight, 200: request, 401: withoutToken} {
			want := origin
			if !allowed {
				code, want = 403, ""
			}
			if h := got.has(code).header.Get("Access-Control-Allow-Origin"); h != want {
				t.Errorf("%s: allowed origin %q, want %q", got.request, h, want)
			}
		}
		if h := preflight.header; allowed && (!strings.Contains(h.Get("Access-Control-Allow-Methods"), "DELETE") || !strings.Contains(h.Get("Access-Control-Allow-Headers"), "Authorization")) {
			t.Errorf("preflight of %s: %v", origin, h)
		}
	}
	open := listen(t, plainNode(), Options{})
	open.do("GET", "/version", "", "Sec-Fetch-Site: cross-site").has(403)
	open.do("GET", "/version", "", "Sec-Fetch-Site: none").has(200)
}

func TestOptionsAreChecked(t *testing.T) {
	for want, o := range map[string]Options{
		"at least 16":       {Token: "short"},
		"one word":          {Token: token + " " + token},
		"without scheme":    {Hosts: []string{"node.example:8645"}},
		"want an origin":    {Origins: []string{"app.example"}},
		"app.example/index": {Origins: []string{"https://app.example/index.html"}},
		"every web page":    {Origins: []string{"*"}},
		"want 1 to 10000":   {Cache: MaxCache + 1},
	} {
		if _, err := New(plainNode(), o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: error %v, want one with %q", o, err, want)
		}
	}
}

func TestReadToken(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	for content, want := range map[string]string{token + "\n": token, "\ufeff " + token + "\r\n": token, "\n": "", "secret\n": ""} {
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := ReadToken(file)
		if got != want || (err == nil) != (want != "") || err != nil && strings.Contains(err.Error(), "secret") {
			t.Errorf("file with %q: %q, %v; want %q", content, got, err, want)
		}
	}
}

func TestUnknownRoutesAndBodies(t *testing.T) {
	t.Parallel()
	a := start(t, plainNode("chat"), Options{})
	a.get("/relay/v2/messages").has(404)
	a.get("/store/v1/messages").has(404)
	a.do("POST", "/relay/v1/messages//chat", msgJSON("hi", "t", 0)).has(404, "%2F")
	a.get("/relay/v1/messages/waku/2/rs/3/0").has(404, "%2F")
	a.get("/").has(400, "/openapi.json")
	a.do("PUT", "/relay/v1/subscriptions", "[]").has(405)
	a.do("HEAD", relayPath("chat"), "").has(405)
	a.do("POST", "/relay/v1/auto/subscriptions", "[]").has(404, "--network waku")
	a.do("POST", "/lightpush/v3/message", "{}").has(404, "--network waku")
	a.get("/filter/v2/subscriptions/1").has(404, "--network waku")

	a.do("POST", "/relay/v1/subscriptions", "[]", "Content-Type: text/plain; charset=utf-8").is(200, "OK")
	a.do("POST", "/relay/v1/subscriptions", "[]", "Content-Type: application/x-www-form-urlencoded").has(400, "application/json")
	for _, body := range []string{"", "null", "{}", `"chat"`, "[1]", "[null]", `["a"] x`, "[\"\xff\"]"} {
		a.do("POST", "/relay/v1/subscriptions", body).has(400)
	}
	for _, length := range []int64{-1, minBodyLimit + 1} { // a chunked body, and one with a Content-Length
		r, w := httptest.NewRequest("POST", "http://localhost/relay/v1/subscriptions", strings.NewReader(strings.Repeat(" ", minBodyLimit)+"[]")), httptest.NewRecorder()
		r.Header.Set("Content-Type", "application/json")
		r.ContentLength = length
		a.ServeHTTP(w, r)
		if w.Code != 413 {
			t.Errorf("a large body of length %d: status %d, want 413", length, w.Code)
		}
	}
}
