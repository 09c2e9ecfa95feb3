//go:build msgpathcounters

package routes

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"runtime"
	"testing"
	"time"

	"github.com/msgpath/msgpath/bench/counted"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/verdict"
)

// releaseDelay is how long after the end of a route its nodes may still have a message in memory. Gossipsub needs the
// bytes for about 5 s, and a broadcast tree for 12 s. The delay must be shorter than the lifetime of the caches of ids
// and keys, or an entry that points into its message would expire unseen.
const releaseDelay = 15 * time.Second

// maxBoundedMessages is the number of messages that a pool, a scratch buffer or a cache may keep. Only what a route
// keeps of as many further messages counts.
const maxBoundedMessages = 20

// screeningMessages is the length of the run that decides whether a route needs the longer ones. Half of them must be
// more than the fixed buffers of a payload's size, of which each Waku node with an archive has one.
const screeningMessages = 6

// addKept adds to r the payloads that a route keeps in memory for each message, as copies of the node verdict.KeptNode.
// They are rounded to halves, because only every second message has the optional fields.
func addKept(t *testing.T, r *verdict.Record, run *verdict.Run, route func(*network)) {
	defer profileSteadily()()
	run.Nodes = append(run.Nodes, verdict.Node{Name: verdict.KeptNode, Delivered: numMessages})
	if keptBy(t, route, screeningMessages) < screeningMessages/2 {
		return
	}

	t.Setenv("GOTMPDIR", "") // the archives of the longer runs may not fit into the file system of makeScratchDir
	few := keptBy(t, route, maxBoundedMessages)
	many := keptBy(t, route, 2*maxBoundedMessages)
	perMessage := float64(max(0, many-few)) / maxBoundedMessages
	halves := uint64(math.Round(2 * perMessage))
	work := counters.SiteCounts{Site: "-", Counts: counters.Counts{Copies: halves, CopiedBytes: halves * largePayload}}
	counted.AddFacts(r, *run, verdict.KeptNode, []counters.SiteCounts{work}, 2)
}

// keptBy runs a route with large payloads, and returns how many more payloads are in memory releaseDelay after its end,
// while the nodes still run. The holders that a user asks for have let go by then: the archives are files, the
// application has dropped its messages, and the REST API's cache is polled.
func keptBy(t *testing.T, route func(*network), messageCount int) (kept int64) {
	before := livePayloads()
	p2ptest.Simulate(t, func(t *testing.T) {
		n := newNetwork(t, messageCount, largePayload)
		n.countsKept = true
		n.makeMessagesUnique()
		route(n)
		n.messages = nil
		for _, m := range n.members {
			n.emptyCache(m)
		}
		n.wait(releaseDelay)
		removeStoppedTimers()
		kept = livePayloads() - before
	})
	return kept
}

// lastSerial is the number of messages that makeMessagesUnique has changed in this process.
var lastSerial uint32

// makeMessagesUnique gives each message fields that no earlier one had. A map with one of them as its key then gets an
// entry for each message, even if the map is a package's variable and so outlives a run.
func (n *network) makeMessagesUnique() {
	for _, m := range n.messages {
		lastSerial++
		pattern := binary.BigEndian.AppendUint32([]byte{m.Payload[0]}, lastSerial) // the first byte keeps the order
		m.Payload = bytes.Repeat(pattern, len(m.Payload)/len(pattern))
		m.ContentTopic = fmt.Sprintf("/test/1/%d/proto", lastSerial)
		*m.Timestamp += int64(lastSerial) * int64(time.Microsecond)
		if m.Meta != nil {
			m.Meta = fmt.Appendf(nil, "meta %d", lastSerial)
			m.RateLimitProof = fmt.Appendf(nil, "proof %d", lastSerial)
		}
	}
}

// emptyCache polls the messages that the REST API of m has cached, if n counts the kept payloads.
func (n *network) emptyCache(m member) {
	if n.countsKept && m.Relay() != nil {
		n.serve(n.t.Context(), m, http.MethodGet, "/relay/v1/messages/"+url.PathEscape(topic), nil, nil)
	}
}

// removeStoppedTimers makes the runtime drop the timers that were stopped. Their functions, such as an inbox's timeout
// for a handler, would otherwise keep messages by chance. Go removes them all when a timer that was reset is due.
func removeStoppedTimers() {
	fired := make(chan struct{})
	time.AfterFunc(time.Hour, func() { close(fired) }).Reset(time.Nanosecond)
	<-fired
}

// livePayloads returns how many large payloads would fit into the large buffers that are in use.
func livePayloads() (payloads int64) {
	runtime.GC() // a sync.Pool keeps its buffers for one more collection
	for _, r := range heapProfile() {
		if objects := r.InUseObjects(); objects > 0 { // all objects of a record have one size
			payloads += objects * (r.InUseBytes() / objects / largePayload)
		}
	}
	return payloads
}
