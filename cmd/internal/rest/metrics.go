package rest

import "github.com/prometheus/client_golang/prometheus"

var (
	descCached  = prometheus.NewDesc("msgpath_rest_cached_messages", "Messages that wait to be polled over REST, by cache.", []string{"queue"}, nil)
	descStreams = prometheus.NewDesc("msgpath_rest_streams", "Open message streams, such as those of relaynode subscribe.", nil, nil)
	descDropped = prometheus.NewDesc("msgpath_rest_dropped_total",
		"Messages that a full REST queue dropped: the relay or filter cache before a poll, or a stream's queue. The relay cache also drops while nobody polls.",
		[]string{"queue"}, nil)
)

// collector adds the metrics of a Server to those of its node.
type collector struct{ *Server }

func (c collector) Describe(out chan<- *prometheus.Desc) { prometheus.DescribeByCollect(c, out) }

func (c collector) Collect(out chan<- prometheus.Metric) {
	for name, cache := range map[string]*cache{"relay": c.relayCache, "filter": c.filterCache} {
		held, dropped := cache.stats()
		out <- prometheus.MustNewConstMetric(descCached, prometheus.GaugeValue, float64(held), name)
		out <- prometheus.MustNewConstMetric(descDropped, prometheus.CounterValue, float64(dropped), name)
	}
	out <- prometheus.MustNewConstMetric(descDropped, prometheus.CounterValue, float64(c.feeds.dropped.Load()), "stream")
	out <- prometheus.MustNewConstMetric(descStreams, prometheus.GaugeValue, float64(len(c.feeds.all())))
}
