package node

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/msgpath/msgpath/internal/base/lifecycle"
)

// Handler serves GET /metrics for Prometheus, and two checks that answer 200, or 503 with the reason:
//
//   - /healthz answers 200 while Run runs.
//   - /readyz answers 200 while the node has joined its topics, its archive can store, its clock is not known to be
//     wrong, and messages do not arrive too late for Options.ArchiveWindow.
//
// Handler may be served before, during and after Run. It has no authentication: serve it on a loopback address.
func (n *Node) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(n.metrics.registry, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /healthz", checkHandler(n.checkHealthy))
	mux.HandleFunc("GET /readyz", checkHandler(n.checkReady))
	return mux
}

// RegisterMetrics adds an application's metrics to those that Handler serves.
func (n *Node) RegisterMetrics(c prometheus.Collector) error { return n.metrics.registry.Register(c) }

// Readiness returns nil while /readyz answers 200, and otherwise the reason. It may be called before,
// during and after Run.
func (n *Node) Readiness() error { return n.checkReady() }

// checkHandler returns a handler that answers "ok" if check returns nil, and otherwise 503 with the error.
func checkHandler(check func() error) http.HandlerFunc {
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

// checkHealthy returns an error unless Run is running.
func (n *Node) checkHealthy() error {
	switch n.life.State() {
	case lifecycle.Idle:
		return errIdle
	case lifecycle.Stopped:
		return errStopped
	}
	return nil
}

// checkReady returns why the node is not ready, or nil. Handler lists the conditions.
func (n *Node) checkReady() error {
	switch n.life.State() {
	case lifecycle.Starting:
		return errStarting
	case lifecycle.Stopping:
		return errStopping
	case lifecycle.Running:
		if n.archive != nil {
			return errors.Join(n.archive.Ready(), n.waku.archiver.ready(), n.clock.Ready())
		}
	}
	return n.checkHealthy()
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
