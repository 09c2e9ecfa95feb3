package rest

import (
	"crypto/subtle"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// guard decides who may use the API. Listening on loopback does not keep browsers out: any
// web page can send requests there, and by DNS rebinding it can read the answers too.
type guard struct {
	token          string
	allowedHosts   []string
	allowedOrigins []string
}

var (
	hostPattern   = regexp.MustCompile(`^[\w-]+(\.[\w-]+)*\.?$`)
	originPattern = regexp.MustCompile(`^[A-Za-z][\w+.-]*://([\w.-]+|\[[[:xdigit:]:.]+\])(:(\d+|\*))?/?$`)
)

// CheckHost returns an error unless host is a valid element of Options.Hosts.
func CheckHost(host string) error {
	if _, err := netip.ParseAddr(strings.Trim(host, "[]")); err != nil && !hostPattern.MatchString(host) {
		return fmt.Errorf("%q: want a host name or an IP address, without scheme and port", host)
	}
	return nil
}

// CheckOrigin returns an error unless origin is a valid element of Options.Origins. A valid origin is SCHEME://HOST,
// SCHEME://HOST:PORT or SCHEME://HOST:*. If the server has a token, "*" is valid too, and allows every origin.
func CheckOrigin(origin string, hasToken bool) error {
	switch {
	case origin == "*" && !hasToken:
		return fmt.Errorf("%q would give every web page control of the node: name the origins, or set a token", origin)
	case origin != "*" && !originPattern.MatchString(origin):
		return fmt.Errorf("%q: want an origin such as https://app.example.org, http://localhost:5173 or http://localhost:*", origin)
	}
	return nil
}

// admit reports whether r may be passed to a route's handler. If it returns false, it has already answered r.
func (g guard) admit(w http.ResponseWriter, r *http.Request) bool {
	w.Header().Add("Vary", "Origin")
	if !g.allowsHost(r) {
		writeError(w, errorf(http.StatusForbidden, "host %q is not allowed: start the node with --rest-allow-host", r.Host))
		return false
	}
	origin := r.Header.Get("Origin")
	switch site := r.Header.Get("Sec-Fetch-Site"); {
	case origin != "" && !g.allowsOrigin(origin):
		writeError(w, errorf(http.StatusForbidden,
			"origin %q is not allowed: start the node with --rest-allow-origin", origin))
		return false
	case origin == "" && (site == "cross-site" || site == "same-site"):
		// Browsers send no Origin when a page loads an image or follows a link. Such a GET is not harmless: it can
		// remove messages from a cache or dial a peer.
		writeError(w, errorf(http.StatusForbidden, "requests from other sites must name their origin"))
		return false
	case origin != "":
		if answered := allowCrossOrigin(w, r, origin); answered {
			return false
		}
	}
	if !g.authorized(r) {
		w.Header().Set("WWW-Authenticate", "Bearer")
		writeError(w, errorf(http.StatusUnauthorized,
			"the token is missing or wrong: send the header Authorization: Bearer TOKEN"))
		return false
	}
	return true
}

// allowsHost reports whether the Host header names this server. The port is not compared, since
// tunnels and containers change it.
func (g guard) allowsHost(r *http.Request) bool {
	name := (&url.URL{Host: r.Host}).Hostname()
	// Addresses such as 0.0.0.0 and ::ffff:127.0.0.1 reach loopback too, but browsers omit Sec-Fetch-Site in requests
	// to them, so admit could not detect that a web page made the request through an <img> tag. Allow such an address
	// only if it is listed or if a token is required, since a page cannot add a token to an image request.
	if ip, err := netip.ParseAddr(name); err == nil && g.token == "" && (ip.IsUnspecified() || ip.Is4In6()) {
		return slices.Contains(g.allowedHosts, name)
	}
	host := canonicalHost(name)
	if ip, err := netip.ParseAddr(host); err == nil {
		local, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
		if ip.IsLoopback() || ip.IsUnspecified() || ip == local.AddrPort().Addr().Unmap().WithZone("") {
			return true
		}
	}
	return host == "localhost" ||
		slices.ContainsFunc(g.allowedHosts, func(h string) bool { return canonicalHost(h) == host })
}

func canonicalHost(host string) string {
	if ip, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
		return ip.Unmap().WithZone("").String()
	}
	return strings.TrimSuffix(strings.ToLower(host), ".")
}

func (g guard) allowsOrigin(origin string) bool {
	return slices.ContainsFunc(g.allowedOrigins, func(allowed string) bool {
		allowed = strings.ToLower(strings.TrimSuffix(allowed, "/"))
		if site, anyPort := strings.CutSuffix(allowed, ":*"); anyPort {
			port, ok := strings.CutPrefix(origin, site+":")
			return origin == site || ok && strings.Trim(port, "0123456789") == ""
		}
		return allowed == "*" || withoutDefaultPort(allowed) == withoutDefaultPort(origin)
	})
}

// withoutDefaultPort removes :80 from an http origin and :443 from an https origin, as browsers do (RFC 6454, 6.2).
func withoutDefaultPort(origin string) string {
	switch scheme, _, _ := strings.Cut(origin, ":"); scheme {
	case "http":
		return strings.TrimSuffix(origin, ":80")
	case "https":
		return strings.TrimSuffix(origin, ":443")
	}
	return origin
}

// allowCrossOrigin adds the CORS headers. If r is a preflight request, it also answers r and returns true: browsers
// send no token in a preflight, so r would fail the token check.
func allowCrossOrigin(w http.ResponseWriter, r *http.Request, origin string) (answered bool) {
	h := w.Header()
	h.Set("Access-Control-Allow-Origin", origin)
	h.Set("Access-Control-Expose-Headers", droppedHeader)
	if r.Method != http.MethodOptions {
		return false
	}
	h.Set("Access-Control-Allow-Methods", "GET, POST, PUT, DELETE")
	h.Set("Access-Control-Allow-Headers", "Authorization, Content-Type")
	h.Set("Access-Control-Max-Age", "600")
	w.WriteHeader(http.StatusNoContent)
	return true
}

func (g guard) authorized(r *http.Request) bool {
	if g.token == "" {
		return true
	}
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	return strings.EqualFold(scheme, "Bearer") && subtle.ConstantTimeCompare([]byte(strings.TrimSpace(token)), []byte(g.token)) == 1
}
