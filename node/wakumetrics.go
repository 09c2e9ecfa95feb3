package node

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/msgpath/msgpath/filter"
	"github.com/msgpath/msgpath/node/internal/metadata"
)

// Descriptions of the metrics that only a node in a Waku network has.
var (
	descMetadataRequests = desc("metadata_requests_total", "Metadata requests of peers (in) and to peers (out), by outcome; unsupported: the peer does not speak the protocol.", "direction", "outcome")
	descMetadataDropped  = desc("metadata_dropped_peers_total", "Connections closed because the peer is in another cluster.")

	descStoreRequests     = desc("store_requests_total", "Store queries of peers, by the status code of the response.", "status")
	descLightPushRequests = desc("lightpush_requests_total", "Light push requests of both versions, by the status code that version 3 has for the outcome.", "status")

	descUnarchived = desc("archive_skipped_messages_total", "Messages that were delivered and not archived, by cause: timestamp (outside the window, or none), behind (the archive's queue was full and did not move), failed.", "cause")

	descFilterReceived = desc("filter_client_pushes_total", "Pushes of servers to the node's filter client, by outcome: delivered, or why not.", "outcome")
)

// waku sends the metrics of the node's Waku components to s.
func (s metricSink) waku(w *wakuParts) {
	if w.metadata == nil { // the node is in no Waku network
		return
	}
	s.metadata(w.metadata.Stats())
	s.filterClient(w.filterClient.Stats())
	if w.store != nil {
		s.statuses(descStoreRequests, w.store.Stats().Requests)
	}
	if w.lightPush != nil {
		s.statuses(descLightPushRequests, w.lightPush.Stats().Requests)
	}
	if a := w.archiver; a != nil {
		s.counter(descUnarchived, a.timestampSkips.count.Load(), "timestamp")
		s.counter(descUnarchived, a.stuckSkips.count.Load(), "behind")
		s.counter(descUnarchived, a.otherSkips.count.Load(), "failed")
	}
}

func (s metricSink) statuses(d *prometheus.Desc, requests map[uint32]uint64) {
	for status, v := range requests {
		s.counter(d, v, strconv.Itoa(int(status)))
	}
}

func (s metricSink) metadata(m metadata.Stats) {
	s.counter(descMetadataRequests, m.Served, "in", "answered")
	s.counter(descMetadataRequests, m.Refused, "in", "refused")
	s.counter(descMetadataRequests, m.Answered, "out", "answered")
	s.counter(descMetadataRequests, m.Unsupported, "out", "unsupported")
	s.counter(descMetadataRequests, m.Failed, "out", "failed")
	s.counter(descMetadataDropped, m.Dropped)
}

func (s metricSink) filterClient(c filter.ClientStats) {
	s.counter(descFilterReceived, c.Delivered, "delivered")
	s.counter(descFilterReceived, c.Unwanted, "unwanted")
	s.counter(descFilterReceived, c.Invalid, "invalid")
	s.counter(descFilterReceived, c.Malformed, "malformed")
	s.counter(descFilterReceived, c.Strangers, "stranger")
}
