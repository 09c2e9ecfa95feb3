package evidence

import (
	"github.com/msgpath/msgpath/internal/judge/event"
	"github.com/msgpath/msgpath/internal/judge/rule"
	"github.com/msgpath/msgpath/verdict"
)

// WorkOf sums the counts and bytes of one kind of event in a traced run, over the nodes and call sites that where
// selects.
func WorkOf(x *verdict.Index, run verdict.Run, kind event.Kind, where verdict.Where) rule.Work {
	w := rule.Work{SizeFrom: run.SizeFrom, CopyStacks: run.CopyStacks}
	if size := x.Sample(run, verdict.MessageSize, 0); size > 0 {
		w.Size = size
	}
	if kind == event.Alloc {
		w.Copies = WorkOf(x, run, event.Copy, verdict.Where{}).Amount
	}
	facts, _ := x.FactsBehind(run, kind.CountMetric(), where)
	return WithFacts(w, facts)
}

// WithFacts returns w with its Amount and Sites recomputed from facts, which belong to the same run as w.
func WithFacts(w rule.Work, facts []verdict.Fact) rule.Work {
	w.Amount = rule.Amount{}
	w.Sites = make([]rule.Site, len(facts))
	for i, f := range facts {
		w.Sites[i] = rule.Site{Name: f.Site, Amount: AmountOf(f)}
		w.Amount = w.Plus(AmountOf(f), 1)
	}
	return w
}

// AmountOf returns the counts and bytes of f. A fact describes one kind of event at one node and call site in one run.
func AmountOf(f verdict.Fact) rule.Amount {
	return rule.Amount{Count: f.Count, Steady: f.Steady, Bytes: f.Bytes, SteadyBytes: f.SteadyBytes, HandWritten: f.HandWritten, Delegated: f.Delegated}
}

// TreatsAsRepeats reports whether differences between the traced runs after a change are treated as noise. runs is the
// number of those runs. review says that msgpath check has repeated the runs itself (see diff.Review), so that
// differences in any kind of event are noise. Runs from elsewhere may differ on purpose, so there only allocations and
// system calls, which can vary in any case, are treated that way.
func TreatsAsRepeats(kind event.Kind, runs int, review bool) bool {
	return rule.AreRepeats(runs) && (review || kind.IsCost())
}

// DisplacedNote is the note for a comparison in which a hand-written method such as Unmarshal calls a codec or hash
// only before or only after the change. rule.WithDisplaced then counts both the method and that call. The note states
// this assumption.
const DisplacedNote = "a hand-written method calls another codec or hash on only one side, and is counted on both. " +
	"If that call and the method's own code replace each other, the real count is unchanged"

// SizeNote returns a note on how two runs with different message sizes are compared, or "" if the sizes are the same.
func SizeNote(before, after rule.Work) string {
	switch {
	case rule.SizeIsDoubtful(before, after):
		return "only copies show the size of a message, so it is taken to be unchanged; if it differs, declare it with b.SetBytes"
	case !rule.SameSize(before, after):
		return "the messages have another size, so bytes are compared only roughly"
	}
	return ""
}
