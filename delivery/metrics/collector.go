package metrics

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/msgpath/msgpath/delivery"
)

// queryTimeout bounds all queries of a scrape.
const queryTimeout = time.Second

// Delivery is what a Collector needs of a *delivery.Delivery on any database.
type Delivery interface {
	Stats() delivery.Stats
	Status(context.Context) (in, out delivery.Status, err error)
	// Diagnose may return errors.ErrUnsupported. Stalled and unconfirmed messages are then left out.
	Diagnose(context.Context, delivery.Status) (delivery.Health, error)
}

// Collector is a prometheus.Collector of the metrics msgpath_delivery_*.
type Collector struct {
	Delivery Delivery
	Logger   *slog.Logger // nil: slog.Default()
}

func desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("msgpath_delivery_"+name, help, labels, nil)
}

var (
	pending     = desc("pending_messages", "Messages of the application's outbox and inbox that are not completed, by queue.", "queue")
	retried     = desc("retried_messages", "Pending messages that were attempted before.", "queue")
	dead        = desc("dead_messages", "Messages that wait for a person, since their attempts are used up.", "queue")
	oldest      = desc("oldest_seconds", "Age of the oldest pending message.", "queue")
	unconfirmed = desc("unconfirmed_messages", "Published messages that no peer has confirmed yet.")
	stalled     = desc("stalled_messages", "Pending messages that have not advanced for three leases, by queue and cause.", "queue", "cause")
	databaseUp  = desc("database_up", "1 if this scrape has read the queues from the database, and 0 if their gauges are missing.")
	repeated    = desc("repeated_calls_total", "Calls of handlers and preparers that were repeated without a failed attempt. The log has the causes.")
	hung        = desc("hung_calls", "Calls of handlers that have outlasted their timeout and not returned.")
	work        = desc("work_total", "Messages that this process completed, published and saw confirmed, and attempts that failed.", "outcome")

	// A node adds its own values of the label "answer" to this metric, with the same help text.
	accepted = desc("accepted_total", "Messages that the inbox was given, by its answer. On a node, lost ones were not accepted and are not "+
		"in the archive, unchecked ones were deleted by the retention before the inbox had looked for their receipts, and skipped ones "+
		"came from a peer's archive and are older than the consumer.", "answer")
)

// Describe implements prometheus.Collector.
func (Collector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{pending, retried, dead, oldest, unconfirmed, stalled, databaseUp, repeated, hung, work, accepted} {
		out <- d
	}
}

// Collect implements prometheus.Collector.
func (c Collector) Collect(out chan<- prometheus.Metric) {
	up := 1
	if err := c.collectQueues(out); err != nil {
		up = 0
		cmp.Or(c.Logger, slog.Default()).Warn("metrics lack the queues of the delivery", "error", err)
	}
	out <- gauge(databaseUp, up)
	count := func(d *prometheus.Desc, n uint64, label string) {
		out <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(n), label)
	}
	s := c.Delivery.Stats()
	count(accepted, s.Accepted, delivery.Accepted.String())
	count(accepted, s.Duplicates, delivery.Duplicate.String())
	count(accepted, s.Conflicts, delivery.Conflict.String())
	count(work, s.Completed, "completed")
	count(work, s.Failed, "failed")
	count(work, s.Published, "published")
	count(work, s.Confirmed, "confirmed")
	out <- prometheus.MustNewConstMetric(repeated, prometheus.CounterValue, float64(s.Repeated))
	out <- gauge(hung, int(s.Hung))
}

func (c Collector) collectQueues(out chan<- prometheus.Metric) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), queryTimeout)
	defer cancel()
	incoming, outgoing, err := c.Delivery.Status(ctx)
	if err != nil {
		return err
	}
	for queue, s := range map[string]delivery.Status{"incoming": incoming, "outgoing": outgoing} {
		out <- gauge(pending, s.Pending, queue)
		out <- gauge(retried, s.Retries, queue)
		out <- gauge(dead, s.Dead, queue)
		out <- gauge(oldest, int(s.Oldest.Seconds()), queue)
		h, diagnoseErr := c.Delivery.Diagnose(ctx, s)
		if diagnoseErr != nil {
			if !errors.Is(diagnoseErr, errors.ErrUnsupported) {
				err = diagnoseErr
			}
			continue
		}
		if s.Outgoing {
			out <- gauge(unconfirmed, h.Unconfirmed)
		}
		for _, cause := range delivery.Causes() {
			n := 0
			if cause == h.Trouble.Cause {
				n = h.Stalled
			}
			out <- gauge(stalled, n, queue, string(cause))
		}
	}
	return err
}

func gauge(d *prometheus.Desc, n int, labels ...string) prometheus.Metric {
	return prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(n), labels...)
}
