package metrics_test

import (
	"context"
	"database/sql"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/metrics"
)

var _ metrics.Delivery = (*delivery.Delivery[*sql.Tx])(nil)

// fakeDelivery reports a different number in each field. Its Status and Diagnose return the given errors.
type fakeDelivery struct{ statusErr, diagnoseErr error }

func (fakeDelivery) Stats() delivery.Stats {
	return delivery.Stats{Accepted: 1, Duplicates: 2, Conflicts: 3, Completed: 4, Failed: 5, Published: 6, Confirmed: 7, Hung: 8, Repeated: 15}
}

func (d fakeDelivery) Status(context.Context) (in, out delivery.Status, err error) {
	return delivery.Status{Pending: 9, Retries: 10, Dead: 11, Oldest: 12e9}, delivery.Status{Queue: delivery.Queue{Outgoing: true}}, d.statusErr
}

func (d fakeDelivery) Diagnose(context.Context, delivery.Status) (delivery.Health, error) {
	return delivery.Health{Unconfirmed: 13, Stalled: 14, Trouble: delivery.Trouble{Cause: delivery.CauseFailing}}, d.diagnoseErr
}

func TestCollector(t *testing.T) {
	counts := []string{
		`accepted_total{answer="accepted"} 1`, `accepted_total{answer="duplicate"} 2`, `accepted_total{answer="conflict"} 3`,
		`work_total{outcome="completed"} 4`, `work_total{outcome="failed"} 5`, `work_total{outcome="published"} 6`,
		`work_total{outcome="confirmed"} 7`, `hung_calls 8`, `repeated_calls_total 15`,
	}
	queues := []string{
		`pending_messages{queue="incoming"} 9`, `retried_messages{queue="incoming"} 10`, `dead_messages{queue="incoming"} 11`,
		`oldest_seconds{queue="incoming"} 12`, `pending_messages{queue="outgoing"} 0`,
	}
	health := []string{
		`unconfirmed_messages 13`, `stalled_messages{cause="failing",queue="incoming"} 14`, `stalled_messages{cause="no_process",queue="incoming"} 0`,
	}
	awayErr := errors.New("database is away")
	for _, c := range []struct {
		delivery fakeDelivery
		groups   int // how many of counts, queues and health, in this order, are exported
		warns    bool
	}{{fakeDelivery{}, 3, false}, {fakeDelivery{diagnoseErr: errors.ErrUnsupported}, 2, false}, {fakeDelivery{diagnoseErr: awayErr}, 2, true}, {fakeDelivery{statusErr: awayErr}, 1, true}} {
		var log strings.Builder
		registry, page := prometheus.NewPedanticRegistry(), httptest.NewRecorder()
		registry.MustRegister(metrics.Collector{Delivery: c.delivery, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/metrics", nil))
		for i, group := range [][]string{counts, queues, health} {
			for _, line := range group {
				if got := strings.Contains(page.Body.String(), "\nmsgpath_delivery_"+line+"\n"); got != (i < c.groups) {
					t.Errorf("%+v: %s is there: %v", c.delivery, line, got)
				}
			}
		}
		up := "\nmsgpath_delivery_database_up 1\n"
		if c.warns {
			up = "\nmsgpath_delivery_database_up 0\n"
		}
		if !strings.Contains(page.Body.String(), up) {
			t.Errorf("%+v: %q is missing", c.delivery, up)
		}
		if strings.Contains(log.String(), awayErr.Error()) != c.warns {
			t.Errorf("%+v: got the log %q", c.delivery, &log)
		}
	}
}
