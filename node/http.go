package node

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/msgpath/msgpath/internal/lifecycle"
)

// Handler serves GET /metrics for Prometheus, /healthz (200 while Run runs) and
// /readyz (200 while the node has joined its topics, its archive stores, its clock
// is not known to be wrong, and its messages do not arrive too late).
// Otherwise the latter two answer 503 and the reason. Handler may be served before,
// during and after Run. It has no authentication: serve it on a loopback address.
func (n *Node) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(n.metrics.registry, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /healthz", answer(n.healthy))
	mux.HandleFunc("GET /readyz", answer(n.prepared))
	return mux
}

// RegisterMetrics adds an application's metrics to those that Handler serves.
func (n *Node) RegisterMetrics(c prometheus.Collector) error { return n.metrics.registry.Register(c) }

// Readiness returns nil while /readyz answers 200, and otherwise the reason. It may be called before,
// during and after Run.
func (n *Node) Readiness() error { return n.prepared() }

func answer(check func() error) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		if err := check(); err != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
			fmt.Fprintln(w, err)
			return
		}
		fmt.Fprintln(w, "ok")
	}
}

// Why a node is not healthy or not ready.
var (
	errIdle     = errors.New("node: not started")
	errStarting = errors.New("node: starting")
	errStopping = errors.New("node: stopping")
	errStopped  = errors.New("node: stopped")
)

// healthy returns an error unless Run runs.
func (n *Node) healthy() error {
	switch n.life.State() {
	case lifecycle.Idle:
		return errIdle
	case lifecycle.Stopped:
		return errStopped
	}
	return nil
}

// prepared returns an error unless the node has joined its topics and can store.
func (n *Node) prepared() error {
	switch n.life.State() {
	case lifecycle.Starting:
		return errStarting
	case lifecycle.Stopping:
		return errStopping
	case lifecycle.Running:
		if n.archive != nil {
			return errors.Join(n.archive.Ready(), n.waku.archive.ready(), n.clock.Ready())
		}
	}
	return n.healthy()
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
