package node

import (
	"github.com/msgpath/msgpath/filter"
	"github.com/msgpath/msgpath/waku/metadata"
)

// Descriptions of the metrics that only a node in a Waku network has.
var (
	descMetadataRequests = desc("metadata_requests_total", "Metadata requests of peers (in) and to peers (out), by outcome; unsupported: the peer does not speak the protocol.", "direction", "outcome")
	descMetadataDropped  = desc("metadata_dropped_peers_total", "Connections closed because the peer is in another cluster.")

	descUnarchived = desc("archive_skipped_messages_total", "Messages that were delivered and not archived, by cause: timestamp (outside the window, or none), behind (the archive's queue was full and did not move), failed.", "cause")

	descFilterReceived = desc("filter_client_pushes_total", "Pushes of servers to the node's filter client, by outcome: delivered, or why not.", "outcome")
)

func (s sink) waku(w *wakuParts) {
	if w.metadata == nil {
		return
	}
	s.metadata(w.metadata.Stats())
	s.filterClient(w.filterClient.Stats())
	if a := w.archive; a != nil {
		s.counter(descUnarchived, a.untimely.count.Load(), "timestamp")
		s.counter(descUnarchived, a.behind.count.Load(), "behind")
		s.counter(descUnarchived, a.failed.count.Load(), "failed")
	}
}

func (s sink) metadata(m metadata.Stats) {
	s.counter(descMetadataRequests, m.Served, "in", "answered")
	s.counter(descMetadataRequests, m.Refused, "in", "refused")
	s.counter(descMetadataRequests, m.Answered, "out", "answered")
	s.counter(descMetadataRequests, m.Unsupported, "out", "unsupported")
	s.counter(descMetadataRequests, m.Failed, "out", "failed")
	s.counter(descMetadataDropped, m.Dropped)
}

func (s sink) filterClient(c filter.ClientStats) {
	s.counter(descFilterReceived, c.Delivered, "delivered")
	s.counter(descFilterReceived, c.Unwanted, "unwanted")
	s.counter(descFilterReceived, c.Invalid, "invalid")
	s.counter(descFilterReceived, c.Malformed, "malformed")
	s.counter(descFilterReceived, c.Strangers, "stranger")
}
