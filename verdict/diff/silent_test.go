package diff

import (
	"fmt"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/internal/judge/format"
	"github.com/msgpath/msgpath/verdict"
)

// relayNode is a node of a relay other than msgpath's.
type relayNode struct {
	name, role string
	isSilent   bool // the node has no counters
}

func publisher(name string) relayNode { return relayNode{name: name, role: verdict.RolePublisher} }
func receiver(name string) relayNode  { return relayNode{name: name, role: verdict.RoleReceiver} }
func broker(name string) relayNode    { return relayNode{name: name, role: verdict.RoleAll} }

func (n relayNode) silent() relayNode {
	n.isSilent = true
	return n
}

// otherRelay returns a result of package bench in which each node that is not silent decodes a message once.
func otherRelay(nodes ...relayNode) verdict.Record {
	const messages = 100
	series := verdict.Series{Scenario: "macro", Path: "own"}
	r := verdict.Record{Kind: verdict.Kind, SchemaVersion: verdict.SchemaVersion}
	run := verdict.Run{Series: series, Number: 1, Format: string(format.Bench), Messages: messages, Counted: verdict.CounterEvents}
	for _, n := range nodes {
		run.Nodes = append(run.Nodes, verdict.Node{Name: n.name, Role: n.role, Delivered: messages})
		if !n.isSilent {
			place := verdict.Place{Series: series, Node: n.name, Site: "own.handle", Event: "decode"}
			r.Facts = append(r.Facts, verdict.Fact{Place: place, Run: 1, Count: 1, Bytes: 1000})
		}
	}
	r.Runs = []verdict.Run{run}
	return r
}

// Locks and sites.csv store no roles, so no guess about the role of a silent node may fail unchanged code.
func TestNodeThatNeverCountedPassesUnderAnyName(t *testing.T) {
	for _, nodes := range [][]relayNode{
		{publisher("A").silent(), receiver("B")},
		{publisher("B").silent(), receiver("A")},
		{publisher("B"), receiver("A").silent()},
		{publisher("shop").silent(), receiver("billing")},
		{publisher("A"), broker("B").silent(), receiver("C")},
		{publisher("A"), broker("C").silent(), receiver("B")},
		{publisher("A").silent(), broker("C"), receiver("B")},
		{publisher("A").silent(), receiver("B"), receiver("C")},
		{publisher("A"), receiver("B").silent(), receiver("C")},
	} {
		results := inEveryFormat(t, otherRelay(nodes...))
		for from, before := range everyBaseline(t, otherRelay(nodes...)) {
			for to, after := range results {
				if r := Compare(before, after, Options{}); r.Exit != verdict.ExitOK {
					t.Errorf("%v, %s to %s: exit code %d, %q", nodes, from, to, r.Exit, sentences(r))
				}
			}
		}
	}
}

func TestLostCountersFailInSitesUnderAnyName(t *testing.T) {
	for _, names := range [][]string{{"A", "B"}, {"B", "A"}, {"shop", "billing"}} {
		sender, listener := publisher(names[0]), receiver(names[1])
		after := reread(t, verdict.WriteSites, otherRelay(sender, listener.silent()))
		want := fmt.Sprintf("node %s no longer counts", listener.name)
		for from, before := range everyBaseline(t, otherRelay(sender, listener)) {
			r := Compare(before, after, Options{})
			if r.Exit != verdict.ExitFailed || !strings.HasPrefix(r.Headline()[0].Sentence, want) {
				t.Errorf("%v, against %s: exit code %d, %q", names, from, r.Exit, sentences(r))
			}
		}
	}
}

func TestLockShowsLostCounters(t *testing.T) {
	for to, result := range inEveryFormat(t, otherRelay(publisher("A").silent(), receiver("B"))) {
		after := reread(t, verdict.WriteLock, result)
		for from, before := range everyBaseline(t, otherRelay(publisher("A"), receiver("B"))) {
			if r := Compare(before, after, Options{}); r.Exit != verdict.ExitFailed {
				t.Errorf("%s against the lock of %s: exit code %d, %q", from, to, r.Exit, sentences(r))
			}
		}
	}
}

// Only the site n/a marks a node without counters. Another program may save all the work of a node at a named site.
func TestNamedSiteMayFallToZero(t *testing.T) {
	read := func(copiesOfB int) verdict.Record {
		const rows = "scenario,path,node,site,copies,msgs\ningest,,A,send,100,100\ningest,,B,receive,%d,100\n"
		r, err := verdict.Read(fmt.Appendf(nil, rows, copiesOfB))
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	if r := Compare(read(100), read(0), Options{}); r.Exit != verdict.ExitOK || r.Verdict != "BETTER" {
		t.Errorf("exit code %d, %q", r.Exit, sentences(r))
	}
}

// A printed row can become a run of its benchmark. The benchmark's counts must not drop out of the comparison then.
func TestEventThatOnlySomeRunsCountFails(t *testing.T) {
	read := func(decodes int) verdict.Record {
		const lines = "BenchmarkBatch 16 4096 B/op\nBenchmarkBatch 100 %d decodes/op\nBenchmarkNote 100 1 decodes/op\n"
		r, err := verdict.Read(fmt.Appendf(nil, lines, decodes))
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	if r := Compare(read(1), read(5), Options{}); r.Exit != verdict.ExitUnusable {
		t.Errorf("exit code %d, %q", r.Exit, sentences(r))
	}
}
