package crashlab

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// In the combination Example, both the producer and the consumer die.
func TestExampleSteps(t *testing.T) {
	type row struct{ actor, event, order, pending, inbox, effects string }
	want := []row{
		{"Producer", "Opens a transaction for order-demo.", "Absent", "No", "No", "0"},
		{"Database", "Commits the order and its message, together.", "Committed", "Yes", "No", "0"},
		{"Broker", "Accepts the message.", "Committed", "Yes", "No", "0"},
		{"Producer", "Dies before it marks the message as published.", "Committed", "Yes", "No", "0"},
		{"Dispatcher", "Restarts. The message looks unpublished.", "Committed", "Yes", "No", "0"},
		{"Broker", "Accepts the same message again.", "Committed", "Yes", "No", "0"},
		{"Dispatcher", "Marks the message as published.", "Committed", "No", "No", "0"},
		{"Consumer", "Receives delivery 1.", "Committed", "No", "No", "0"},
		{"Database", "Prepares effect and inbox entry in one transaction.", "Committed", "No", "No", "0"},
		{"Consumer", "Dies. Effect and inbox entry are rolled back, both.", "Committed", "No", "No", "0"},
		{"Consumer", "Receives delivery 2.", "Committed", "No", "No", "0"},
		{"Database", "Prepares effect and inbox entry in one transaction.", "Committed", "No", "No", "0"},
		{"Database", "Commits effect and inbox entry, together.", "Committed", "No", "Yes", "1"},
		{"Broker", "Gets the acknowledgement.", "Committed", "No", "Yes", "1"},
		{"Consumer", "Receives delivery 3.", "Committed", "No", "Yes", "1"},
		{"Inbox", "Knows the message. Acknowledges, and does nothing.", "Committed", "No", "Yes", "1"},
		{"Consumer", "Receives delivery 4.", "Committed", "No", "Yes", "1"},
		{"Inbox", "Knows the message. Acknowledges, and does nothing.", "Committed", "No", "Yes", "1"},
	}
	r := Run(Example)
	var got []row
	for _, s := range r.Steps {
		stored := s.Stored()
		got = append(got, row{s.Actor, s.Event, stored[0], stored[1], stored[2], stored[3]})
	}
	if diff := cmp.Diff(want, got, cmp.AllowUnexported(row{})); diff != "" {
		t.Errorf("steps (-want +got):\n%s", diff)
	}
	const figures = "outbox,after-publish,inbox,after-effect,database,n/a,1,2,4,1,0,0,one effect,18"
	if row := strings.Join(r.Row(), ","); row != figures {
		t.Errorf("figures %s, want %s", row, figures)
	}
}

// formula computes the totals of c directly, without simulating its steps.
func formula(c Combination) (publications, deliveries, effects int) {
	switch {
	case c.Producer == DualWrite && c.ProducerCrash == AfterCommit:
		return 0, 0, 0
	case c.Producer == Outbox && c.ProducerCrash == AfterPublish:
		publications = 2
	default:
		publications = 1
	}
	copies := publications + c.Extra
	deliveries = copies
	if c.ConsumerCrash != NoCrash && c.Consumer != AckFirst {
		deliveries++
	}

	// Start with the effects of a run without a consumer crash, then adjust for the crash. A rollback undoes an effect
	// only if the effect is in the transaction that the crash interrupts.
	effects = 1
	if c.Consumer == NoDedup || c.Consumer == AckFirst {
		effects = copies
	}
	local := c.Effect == Database
	switch c.ConsumerCrash {
	case BeforeEffect:
		if c.Consumer == ClaimFirst || c.Consumer == AckFirst {
			effects--
		}
	case AfterEffect:
		switch {
		case c.Consumer == RecordAfter, !local && (c.Consumer == NoDedup || c.Consumer == Inbox || c.Consumer == SeenCache):
			effects++
		case local && (c.Consumer == ClaimFirst || c.Consumer == AckFirst):
			effects--
		}
	case AfterCommit:
		if c.Consumer == NoDedup || c.Consumer == SeenCache {
			effects++
		}
	}
	if c.Provider == Key {
		effects = min(effects, 1)
	}
	return publications, deliveries, effects
}

func TestFormulaAgrees(t *testing.T) {
	all := All()
	if len(all) != 2304 {
		t.Fatalf("%d combinations, want 2304", len(all))
	}
	for _, c := range all {
		r := Run(c)
		publications, deliveries, effects := formula(c)
		if r.Publications != publications || r.Deliveries != deliveries || r.Effects != effects {
			t.Errorf("%v: the steps give %d, %d, %d; the formula %d, %d, %d", c.Values(),
				r.Publications, r.Deliveries, r.Effects, publications, deliveries, effects)
		}
	}
}

// TestTotals counts the verdicts of the NoDedup and Inbox consumers, and lists the designs that give exactly one effect
// whatever the crashes. A design is a combination without its crashes and extra deliveries.
func TestTotals(t *testing.T) {
	got := make(map[string]map[Verdict]int)
	var safeDesigns []string
	for _, c := range All() {
		if got[c.Consumer] == nil {
			got[c.Consumer] = make(map[Verdict]int)
		}
		verdict := Run(c).Verdict()
		got[c.Consumer][verdict]++
		if c.Consumer == Inbox && (verdict == Duplicate && c.Provider != NoKey || verdict == LostIntent && c.Producer != DualWrite) {
			t.Errorf("%v: %s", c.Values(), verdict)
		}
		if c.ProducerCrash == NoCrash && c.ConsumerCrash == NoCrash && c.Extra == 0 && c.Holds() {
			safeDesigns = append(safeDesigns, c.Producer+" "+c.Consumer+" "+c.Provider)
		}
	}
	for consumer, want := range map[string]map[Verdict]int{
		NoDedup: {OneEffect: 142, Duplicate: 194, LostIntent: 48},
		Inbox:   {OneEffect: 308, Duplicate: 28, LostIntent: 48},
	} {
		if diff := cmp.Diff(want, got[consumer]); diff != "" {
			t.Errorf("%s (-want +got):\n%s", consumer, diff)
		}
	}
	want := []string{"outbox no-dedup key", "outbox inbox n/a", "outbox inbox key", "outbox seen-cache key", "outbox record-after key"}
	if !slices.Equal(safeDesigns, want) {
		t.Errorf("designs that hold: %q, want %q", safeDesigns, want)
	}
}

// The consumer here has an inbox and does not crash. want has a row for each producer crash.
func TestProducerCrashes(t *testing.T) {
	for producer, want := range map[string][4][3]int{
		DualWrite: {{1, 1, 0}, {1, 1, 0}, {0, 0, 1}, {1, 1, 0}},
		Outbox:    {{1, 1, 0}, {1, 1, 0}, {1, 1, 0}, {2, 1, 0}},
	} {
		for i, crash := range Selectors[1].Values {
			r := Run(Combination{producer, crash, Inbox, NoCrash, Database, NoProvider, 0})
			got := [3]int{r.Publications, r.Effects, 0}
			if r.Verdict() == LostIntent {
				got[2] = 1
			}
			if got != want[i] {
				t.Errorf("%s, %s: publications, effects, lost %v, want %v", producer, crash, got, want[i])
			}
		}
	}
}

// facts is what the steps of a run show. TestReasons checks Result.Reason against them.
type facts struct {
	forgot         bool // the crash erased the consumer's memory of the message
	rolledBack     bool // the crash undid a staged effect
	unrecorded     bool // the crash left an effect that was neither remembered nor acknowledged
	diedIdle       bool // the crash came before the effect was started
	claimedEarly   bool // at the crash, the message was remembered and had had no effect
	ackedEarly     bool // at the crash, the message was acknowledged and had had no effect
	everRemembered bool
	skipped        bool // the consumer recognised a copy
}

func factsOf(r Result) facts {
	var f facts
	acknowledged := false
	before := Start(r.Combination)
	for _, s := range r.Steps {
		switch s.Kind {
		case Acknowledge:
			acknowledged = true
		case Skip:
			f.skipped = true
		case ConsumerDies:
			f.forgot = before.Known && !s.Known
			f.rolledBack = before.Kind == Stage
			f.unrecorded = before.Kind == Apply && !before.Known && !acknowledged
			f.diedIdle = s.Effects == 0 && !f.rolledBack
			f.claimedEarly = s.Effects == 0 && s.Known
			f.ackedEarly = s.Effects == 0 && acknowledged
		}
		f.everRemembered = f.everRemembered || s.Known
		before = s
	}
	return f
}

// For every combination, the reason names each cause of the outcome that the steps show, and no other.
func TestReasons(t *testing.T) {
	for _, c := range All() {
		r := Run(c)
		f := factsOf(r)
		duplicated := r.Verdict() == Duplicate
		lost := r.Verdict() == LostEffect
		ranOnce := r.Calls == 1
		repeatsOfCrash := 0
		if f.unrecorded {
			repeatsOfCrash = 1
		}
		causes := []struct {
			phrase  string
			applies bool
		}{
			{"its message was not", r.Publications == 0},
			{"remembered the message before", lost && f.claimedEarly},
			{"had its acknowledgement before", lost && f.ackedEarly},
			{"memory died", duplicated && f.forgot},
			{"done before the crash", duplicated && f.unrecorded},
			{"Nothing recognises", !f.everRemembered && r.Effects > 1+repeatsOfCrash},
			{"provider's key", r.Calls > r.Effects},
			{"crash undid", f.rolledBack && !duplicated},
			{"crash came before", ranOnce && f.diedIdle && !f.skipped},
			{"delivered once", ranOnce && r.Deliveries == 1},
			{"every copy", ranOnce && f.skipped && !f.rolledBack},
			{"the later copies", ranOnce && f.skipped && f.rolledBack},
		}
		for _, cause := range causes {
			if named := strings.Contains(r.Reason(), cause.phrase); named != cause.applies {
				t.Errorf("%v: %q applies: %t, but the reason is %q", c.Values(), cause.phrase, cause.applies, r.Reason())
			}
		}
	}
}

func TestParse(t *testing.T) {
	for _, c := range append(All(), Combination{Outbox, NoCrash, Inbox, NoCrash, Database, NoProvider, 100}) {
		if got, err := Parse(c.Values()); err != nil || got != c {
			t.Errorf("Parse(%v) = %v, %v", c.Values(), got, err)
		}
	}
	for values, want := range map[string]string{
		"outbox,none,inbox,none,database,n/a":          "6 values, want 7",
		"outbox,none,inbox,none,database,n/a,-1":       `extra "-1"`,
		"outbox,late,post,none,database,n/a,0":         "producer_crash \"late\": want none, before-commit, after-commit, after-publish\nconsumer \"post\"",
		"outbox,none,inbox,none,database,key,0":        "effect database with provider key",
		"outbox,none,inbox,none,external,n/a,0":        "effect external with provider n/a",
		"outbox,none,inbox,after-publish,database,n/a": "6 values",
	} {
		if _, err := Parse(strings.Split(values, ",")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Parse(%s): %v, want %q", values, err, want)
		}
	}
}
