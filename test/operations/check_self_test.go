package operations

import (
	"strings"
	"testing"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/relay"
	"github.com/msgpath/msgpath/storesync/p2p"
)

// wantProblem requires that err contains want, or is nil if want is empty.
func wantProblem(t *testing.T, name string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("%s: got %v, want %q", name, err, want)
	}
}

// set returns a set with one message hash for each letter.
func set(letters string) hashes {
	s := hashes{}
	for _, letter := range []byte(letters) {
		s[message.Hash{letter}] = true
	}
	return s
}

var testAcknowledged = map[message.Hash]origin{{'a'}: {0, "first"}, {'b'}: {0, "first"}, {'c'}: {1, "second"}}

func TestCheckArchives(t *testing.T) {
	p := plan{nodes: []nodePlan{{topics: []int{0, 1}}, {topics: []int{0}}}}
	for _, tt := range []struct {
		name, survived, n0, n1 string
		compared               int
		want                   string
	}{
		{"converged", "abc", "abc", "ab", 5, ""},
		{"lost with the only archive that had it", "ac", "ac", "a", 3, ""},
		{"missing in one", "abc", "abc", "", 3, "n1 lacks 2 messages: 2 of first"},
		{"survived and then lost by all", "abc", "ab", "ab", 4, "n0 lacks 1 messages: 1 of second"},
		{"of another topic", "abc", "abc", "abc", 5, "n1 must not hold 1 messages: 1 of second"},
		{"never published", "abcx", "abcx", "abx", 5, "n0 must not hold 1 messages: 1 of no acknowledged Publish"},
	} {
		compared, err := checkArchives(p, testAcknowledged, set(tt.survived), []hashes{set(tt.n0), set(tt.n1)})
		wantProblem(t, tt.name, err, tt.want)
		if compared != tt.compared {
			t.Errorf("%s: compared %d, want %d", tt.name, compared, tt.compared)
		}
	}
}

func TestCheckKept(t *testing.T) {
	wantProblem(t, "grown", checkKept(1, "started", testAcknowledged, set("ab"), set("abc")), "")
	wantProblem(t, "shrunk", checkKept(1, "started", testAcknowledged, set("ac"), set("ab")), "n1 started without 1 messages: 1 of second")
}

func TestCheckGossip(t *testing.T) {
	const short, long = queueLength, queueLength + 1
	for _, tt := range []struct {
		name           string
		messages       int
		own, near, far reception // at 0, 1 and 2 hops from the publisher
		want           string
	}{
		{name: "all arrived", messages: short},
		{name: "dropped by the publisher", messages: long, own: reception{unforwarded: 3}, far: reception{missing: 3}, want: "n2 did not get 3"},
		{name: "the publisher's drops are shown", messages: long, own: reception{unforwarded: 5, expired: 2}, far: reception{missing: 5}, want: "counted 2 drops, and the publisher 3 more"},
		{name: "missing at a neighbour", messages: long, near: reception{missing: 3, unforwarded: 3}, want: "n1 did not get 3"},
		{name: "counted by the forwarder", messages: long, near: reception{unforwarded: 3}, far: reception{missing: 3}},
		{name: "more than counted", messages: long, near: reception{unforwarded: 3}, far: reception{missing: 4}, want: "n2 did not get 4"},
		{name: "counted, though the queues had room", messages: short, near: reception{unforwarded: 3}, far: reception{missing: 3}, want: "n2 did not get 3"},
		{name: "expired at a short window", messages: short, own: reception{unforwarded: 3, expired: 3}, far: reception{missing: 3}},
		{name: "more than expired", messages: short, own: reception{unforwarded: 3, expired: 3}, far: reception{missing: 4}, want: "n2 did not get 4"},
		{name: "not handled by the publisher", messages: long, own: reception{unhandled: 5}, want: "n0 dropped 5"},
		{name: "not handled by a neighbour", messages: long, near: reception{unhandled: 5}, want: "n1 dropped 5"},
		{name: "not handled behind the forwarder", messages: long, far: reception{unhandled: 5}},
		{name: "not handled, though the queues had room", messages: short, far: reception{unhandled: 5}, want: "n2 dropped 5"},
	} {
		line := []reception{tt.own, tt.near, tt.far}
		for i := range line {
			line[i].node, line[i].hops = i, i
		}
		wantProblem(t, tt.name, checkGossip(burst{messages: tt.messages}, line), tt.want)
	}
}

func TestCheckRun(t *testing.T) {
	unstored := []relay.Stats{{Received: 3}}
	unstored[0].Causes[relay.DropStore] = 3
	var faulted p2p.Stats
	faulted.Sessions[p2p.Answered][p2p.Faulted] = 1
	for _, tt := range []struct {
		name   string
		counts runCounts
		want   string
	}{
		{"balanced", runCounts{relay: []relay.Stats{{Received: 5, Duplicates: 1, Published: 2, Recovered: 1, Delivered: 6, Known: 1}}}, ""},
		{"lost in silence", runCounts{relay: []relay.Stats{{Topic: "t", Received: 5, Delivered: 4}}}, "took in 5 messages on t and accounts for 4"},
		{"delivered twice", runCounts{repeated: 1}, "a second time"},
		{"late or failed in sync", runCounts{relay: unstored, late: 2, sync: p2p.Stats{Failed: 1}}, ""},
		{"failed insert", runCounts{archive: archive.Stats{Failed: 1}}, "dropped 1 messages that its archive had accepted"},
		{"failed read", runCounts{archive: archive.Stats{Damaged: 2}}, "deleted 2 intact messages"},
		{"aged in the queue", runCounts{relay: unstored, late: 2}, "did not store 3 messages"},
		{"fetched another topic", runCounts{sync: p2p.Stats{Refused: 7}}, "fetched 7 messages"},
		{"accused a peer", runCounts{sync: faulted}, "accused honest peers"},
	} {
		wantProblem(t, tt.name, checkRunCounts(0, tt.counts), tt.want)
	}
}

func TestCheckOverload(t *testing.T) {
	b := burst{from: 1, messages: 400}
	wantProblem(t, "near the limit", checkOverload(b, overloadResult{sentLastQuarter: 50}), "")
	wantProblem(t, "collapsed", checkOverload(b, overloadResult{sentLastQuarter: 3}),
		"n1 accepted only 3 of the last 100")
	wantProblem(t, "another error", checkOverload(b, overloadResult{sentLastQuarter: 50, err: relay.ErrNoPeers}),
		"n1 cannot publish")
}

func TestCheckEvidence(t *testing.T) {
	for _, none := range []string{"", acknowledged, gossipChecked, rowsCompared} {
		counted := tally{acknowledged: 1, gossipChecked: 1, rowsCompared: 1}
		delete(counted, none)
		wantProblem(t, "no "+none, checkEvidence(counted), none)
	}
}
