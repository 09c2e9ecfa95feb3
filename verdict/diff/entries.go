package diff

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence/event"
	"github.com/msgpath/msgpath/verdict"
)

// An entry is all that a headline says about one source line under one verdict.
type entry struct {
	cause   *Cause   // if it keeps its own sentence; otherwise the other fields are set
	subject string   // the line, or else the call site
	changes []Change // at that line
	tails   []string // clauses that a caller has appended to the sentences of its causes
}

// entriesOf joins the causes of one verdict that are about the same source line. A cause that has its
// lines to itself is returned as it is. In traces, work on a message's bytes comes before its costs.
func entriesOf(causes []*Cause) (joined []*Cause) {
	shares := make([][]Change, len(causes))
	causesAt := make(map[string]int)
	for i, c := range causes {
		shares[i] = c.shares()
		var subjects []string
		for _, share := range shares[i] {
			subjects = append(subjects, share.subject())
		}
		for _, subject := range unique(subjects) {
			causesAt[subject]++
		}
	}

	var entries []*entry
	bySubject := make(map[string]*entry)
	for i, c := range causes {
		if !slices.ContainsFunc(shares[i], func(share Change) bool { return causesAt[share.subject()] > 1 }) {
			entries = append(entries, &entry{cause: c})
			continue
		}
		for _, share := range shares[i] {
			e := bySubject[share.subject()]
			if e == nil {
				e = &entry{subject: share.subject()}
				bySubject[e.subject] = e
				entries = append(entries, e)
			}
			e.changes = append(e.changes, share)
			e.tails = append(e.tails, strings.TrimPrefix(c.Sentence, c.composed))
		}
	}
	for _, e := range entries {
		joined = append(joined, e.asCause())
	}
	firstEvent := func(c *Cause) event.Kind {
		if len(c.Places) == 0 || !c.Places[0].traced {
			return event.Unknown
		}
		return c.Places[0].kind()
	}
	slices.SortStableFunc(joined, func(a, b *Cause) int { return cmp.Compare(firstEvent(a), firstEvent(b)) })
	return joined
}

// shares divides a cause into changes of one line each, or of one traced function if no line is known.
// It returns nil if that is not possible.
func (c *Cause) shares() (all []Change) {
	if c.composed == "" || !strings.HasPrefix(c.Sentence, c.composed) { // the sentence is a caller's own
		return nil
	}
	for _, p := range c.Places {
		_, ofBytes := p.delta()
		switch {
		case p.implied:
		case len(c.Lines) == 1 && len(p.lines) > 0 && !ofBytes:
			p.lines = c.Lines // the line that all places have in common
			all = append(all, p)
		case len(p.lines) == 1:
			all = append(all, p)
		case len(p.byLine) > 0:
			all = append(all, p.byLine...)
		case len(p.lines) == 0 && p.traced && p.Site != "-":
			all = append(all, p)
		default:
			return nil
		}
	}
	return all
}

// subject names the place of one of [Cause.shares].
func (c Change) subject() string {
	if len(c.lines) == 0 {
		return c.Site
	}
	return c.lines[0]
}

// asCause returns the entry with its sentence, as "relay.go:548 decodes every message once less
// (62.5 kB), copies 62.5 kB less and allocates 68.0 kB less, in BenchmarkRelay".
func (e *entry) asCause() *Cause {
	if e.cause != nil {
		return e.cause
	}
	slices.SortStableFunc(e.changes, func(a, b Change) int { return cmp.Compare(a.kind(), b.kind()) })
	delta, _ := e.changes[0].delta()
	c := &Cause{Better: delta < 0, Lines: e.changes[0].lines, Places: e.changes}

	// One event has one clause for each change of its count, and one for all changes of its bytes.
	type clauseKey struct {
		kind  event.Kind
		times string
	}
	var order []clauseKey
	clauses := make(map[clauseKey][]Change)
	for _, change := range e.changes {
		c.Sites = unique(append(c.Sites, change.Site))
		key := clauseKey{kind: change.kind()}
		delta, ofBytes := change.delta()
		// Beside other work, the number of its allocations says less than their bytes. If they are a trifle
		// beside the bytes of that work, as a digest is beside its message, they are no gain worth naming.
		first, bytes := e.changes[0], change.BytesAfter-change.BytesBefore
		isSideEffect := change.kind() == event.Alloc && first.kind() != event.Alloc && len(bytesChanged([]Change{change}, c.Better)) > 0
		if isSideEffect && c.Better && change.Series == first.Series && -bytes < (first.BytesBefore-first.BytesAfter)/100 {
			continue
		}
		if !ofBytes && !isSideEffect {
			key.times = timesChanged(delta)
		}
		if clauses[key] == nil {
			order = append(order, key)
		}
		clauses[key] = append(clauses[key], change)
	}

	// Clauses about the same benchmarks name them once.
	var places []string
	saidOf := make(map[string][]string)
	for i, key := range order {
		at := where(clauses[key]) + clauses[key][0].inRuns()
		places = append(places, at)
		saidOf[at] = append(saidOf[at], clause(clauses[key], key.times, c.Better, i == 0))
	}
	var parts []string
	for _, at := range unique(places) {
		parts = append(parts, list(saidOf[at])+", "+at)
	}
	c.Sentence = e.subject + " " + strings.Join(parts, "; it ") + strings.Join(unique(e.tails), "")
	c.Source = c.source()
	return c
}

// clause says what a line does for one kind of event. times is the change of the count, or "" to
// give only the bytes. The first clause of a sentence names the message.
func clause(changes []Change, times string, better, isFirst bool) string {
	kind := changes[0].kind()
	object, perMessage, ofMessage := "it", "", ""
	if isFirst {
		object, perMessage, ofMessage = "every message", " per message", " of every message"
	}
	if times == "" {
		var sizes []float64
		for _, change := range changes {
			sizes = append(sizes, math.Round(math.Abs(change.BytesAfter-change.BytesBefore)))
		}
		amount := formatSizes(sizes) + " " + direction(better)
		if kind == event.Alloc {
			return "allocates " + amount + perMessage
		}
		return kind.Verb() + " " + amount + ofMessage
	}
	size := Cause{Better: better, Places: changes}.size()
	if kind.IsCost() {
		return fmt.Sprintf("%s %s%s%s", costVerb(kind), strings.TrimSuffix(times, " on average"), perMessage, size)
	}
	return fmt.Sprintf("%s %s %s%s", kind.Verb(), object, times, size)
}

// timesChanged returns "once more" or "2 fewer times" for the change of a count.
func timesChanged(delta float64) string {
	count := verdict.FormatValue("hashes/msg", math.Abs(delta))
	if count == "1" {
		return "once " + direction(delta < 0)
	}
	text := count + " more times"
	if delta < 0 {
		text = count + " fewer times"
	}
	if strings.Contains(count, ".") {
		text += " on average"
	}
	return text
}

func direction(better bool) string {
	if better {
		return "less"
	}
	return "more"
}

func costVerb(kind event.Kind) string {
	if kind == event.Alloc {
		return "allocates"
	}
	return "makes a " + kind.String() + " system call"
}

// inRuns returns a clause if only some runs show the change.
func (c Change) inRuns() string {
	if c.Runs < c.Of {
		return fmt.Sprintf(", in %d of %d runs", c.Runs, c.Of)
	}
	return ""
}

// bytesChanged returns by how many bytes the traced changes moved in the direction of their verdict.
func bytesChanged(changes []Change, better bool) (sizes []float64) {
	for _, c := range changes {
		if bytes := c.BytesAfter - c.BytesBefore; c.traced && math.Abs(bytes) >= 0.5 && bytes < 0 == better {
			sizes = append(sizes, math.Round(math.Abs(bytes)))
		}
	}
	return sizes
}

func formatSizes(sizes []float64) string {
	return cmp.Or(verdict.FormatRange("bytes", sizes), verdict.FormatValue("bytes", sizes[0]))
}

// advisoryEntries returns the sentences of Rises or Falls, with those about one line joined.
func (r Result) advisoryEntries(sentences []string) (joined []string) {
	var causes []*Cause
	for _, sentence := range sentences {
		cause := r.advisory[sentence]
		cause.Sentence = sentence // also of a time, which has no cause
		causes = append(causes, &cause)
	}
	for _, cause := range entriesOf(causes) {
		joined = append(joined, cause.Sentence)
	}
	return joined
}

// addAdvisory lists a cause that does not decide the exit code.
func (r *Result) addAdvisory(cause Cause) {
	if cause.Better {
		r.Falls = append(r.Falls, cause.Sentence)
	} else {
		r.Rises = append(r.Rises, cause.Sentence)
	}
	if r.advisory == nil {
		r.advisory = make(map[string]Cause)
	}
	r.advisory[cause.Sentence] = cause
}
