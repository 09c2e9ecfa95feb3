// Package metrics exports the queues of a Delivery to Prometheus, in a program without a node. A node
// exports the same metrics by itself.
//
//	prometheus.MustRegister(metrics.Collector{Delivery: d})
//	http.Handle("GET /metrics", promhttp.Handler())
//
// For several consumers in one program, register each with a label of its own: see
// prometheus.WrapRegistererWith.
//
// Each scrape queries the database. If the database does not answer within a second, the scrape has only the counts
// of this process, msgpath_delivery_database_up is 0, and a warning is logged.
package metrics
