package sharing

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/msgpath/msgpath/internal/change"
)

// A Finding is a line of the working tree at which a change may share bytes that the base did not.
type Finding struct {
	Function *change.Function
	Line     int    // in the function's file, ignoring //line directives
	Origin   string // whose bytes they are, such as r.buffer; it is "" if the source does not show any
	Review   Review

	Question  string // what a reviewer has to decide
	HasHazard bool   // the source also shows what invalidates the bytes

	IsUnsearched bool // the finding only says that the function could not be searched

	// Values are the expressions at which a copy can be put back. There are none unless the base had bytes of its
	// own there, so any use of such a value after it has become invalid is new.
	Values  []Value
	IsReuse bool // the base had a buffer of its own there, rather than a copy

	// CallEnds is set if Review is [UnlessOnlyRead]. It holds the offset after each statement that passes the bytes
	// to a call. If a call has no such offset, the end of the function is used in its place.
	CallEnds []int

	clause       string // see Clause
	invalidation invalidation
}

// A Review says when a finding needs a reviewer, if no run has shown a use of invalid bytes.
type Review int

const (
	// Always is for sharing that the source shows. No run can show that such sharing is harmless.
	Always Review = iota
	// UnlessOnlyRead is for bytes that merely go to a call that cannot be followed. A run clears the finding if
	// the bytes were only read, and only before that call returned.
	UnlessOnlyRead
	// IfKeptOrWritten is for a removed copy of shared bytes that go nowhere according to the source.
	IfKeptOrWritten
	// Never is for a removed copy of a string or of the function's own bytes.
	Never
)

// A Value is an expression, by its offsets in the text of a file.
type Value struct {
	Start, End int

	// If AssignedAt is not 0, the expression is a variable that gets one of several results of a call,
	// and AssignedAt is the offset of the end of that statement.
	AssignedAt int
}

func (v Value) contains(other Value) bool { return v.Start <= other.Start && other.End <= v.End }

func (v Value) overlaps(other Value) bool { return v.Start < other.End && other.Start < v.End }

// Traces lists the lines of the base's edited functions at which the traces show less work after the change.
type Traces struct{ FewerCopies, FewerDecodes []change.Line }

// A Result is what [Search] has found.
type Result struct {
	Findings           []Finding // ordered by package and position
	Tokens, BaseTokens Tokens    // for the working tree and for the base
}

// Search reads both sides of a change. A changed function that cannot be searched gets a finding that says so.
// The only error is that of ctx.
func Search(ctx context.Context, c *change.Change, traces Traces) (Result, error) {
	// A panic leaves the builder in an unknown state. The search starts again, without the code of that package.
	crashes := make(map[string]error)
	for {
		p := newProgram(c, crashes)
		result, crash := p.trySearch(ctx, traces)
		if crash == nil {
			return result, ctx.Err()
		}
		if p.current == nil || crashes[p.current.key] != nil {
			return Result{Findings: unsearchedChange(c, crash)}, ctx.Err()
		}
		crashes[p.current.key] = cmp.Or(p.current.err, crash)
	}
}

func (p *program) trySearch(ctx context.Context, traces Traces) (r Result, crash error) {
	defer func() {
		if cause := recover(); cause != nil {
			crash = fmt.Errorf("panic: %v", cause)
		}
	}()
	r.Findings, _ = p.search(ctx, traces)
	p.addTokens(ctx, &r)
	return r, nil
}

// search returns the findings, and the comparisons that they come from.
func (p *program) search(ctx context.Context, traces Traces) (findings []Finding, all []*comparison) {
	// Everything is loaded first, because the summary of a function depends on the traced calls in it.
	var packages [][]*comparison
	for _, changed := range p.change.Packages {
		comparisons, unsearched := p.comparisonsOf(ctx, changed)
		for _, x := range comparisons {
			x.applyTraces(traces)
		}
		packages = append(packages, comparisons)
		findings = append(findings, unsearched...)
	}
	for i, comparisons := range packages {
		if ctx.Err() != nil {
			return nil, nil
		}
		applyRules(comparisons, p.removedFunctions(ctx, p.change.Packages[i], comparisons))
	}
	all = slices.Concat(packages...)
	for _, x := range all {
		p.current = x.after.unit
		x.addFindings(all)
		x.addWatches()
	}
	addTraceFindings(all)
	for _, x := range all {
		findings = append(findings, x.findings...)
	}
	slices.SortStableFunc(findings, func(a, b Finding) int {
		return cmp.Or(
			cmp.Compare(a.Function.Package.ImportPath, b.Function.Package.ImportPath),
			cmp.Compare(a.Function.File.Name, b.Function.File.Name),
			cmp.Compare(a.Line, b.Line),
		)
	})
	return findings, all
}

// A comparison holds both versions of one edited function, and what the search has found in it.
type comparison struct {
	*change.Edit
	before, after *version // before has no code if the function is new

	fewerCopies, fewerDecodes []int // lines of Before, from the traces

	matches  []match
	findings []Finding
}

// comparisonsOf loads the edited functions of a package. If some cannot be built, it returns one finding for them all.
func (p *program) comparisonsOf(ctx context.Context, changed *change.Package) (comparisons []*comparison, unsearched []Finding) {
	var failed []*change.Function
	var firstErr error
	for _, e := range changed.Edits() {
		after, err := p.versionOf(ctx, p.change.Head, e.After)
		before, baseErr := p.versionOf(ctx, p.change.Base, e.Before)
		if e.Before == nil && changed.Former.Unparsed != nil { // the base's version may be in a file that did not parse
			baseErr = changed.Former.Unparsed
		}
		if err == nil && baseErr != nil {
			err = fmt.Errorf("in the base, %w", baseErr)
		}
		if err != nil {
			failed = append(failed, e.After)
			firstErr = cmp.Or(firstErr, err)
			continue
		}
		for _, code := range slices.Concat(before.code, after.code) {
			p.isEdited[code] = e.Before != nil
		}
		comparisons = append(comparisons, &comparison{Edit: e, before: before, after: after})
	}
	if len(failed) > 0 {
		unsearched = append(unsearched, unsearchedFinding(failed, firstErr))
	}
	return comparisons, unsearched
}

// removedFunctions returns the functions that a package has lost, as far as they can be built.
func (p *program) removedFunctions(ctx context.Context, changed *change.Package, comparisons []*comparison) (removed []*version) {
	if len(comparisons) == 0 {
		return nil
	}
	for _, f := range changed.Replaced() {
		if slices.ContainsFunc(comparisons, func(x *comparison) bool { return x.Before == f }) {
			continue
		}
		if v, err := p.versionOf(ctx, p.change.Base, f); err == nil {
			removed = append(removed, v)
		}
	}
	return removed
}

// unsearchedChange returns, for each package with changed functions, a finding that says they were not searched.
func unsearchedChange(c *change.Change, err error) (findings []Finding) {
	for _, changed := range c.Packages {
		var functions []*change.Function
		for _, e := range changed.Edits() {
			functions = append(functions, e.After)
		}
		if len(functions) > 0 {
			findings = append(findings, unsearchedFinding(functions, err))
		}
	}
	return findings
}

// addFindings turns the matches of the rules into one finding for each line.
func (x *comparison) addFindings(all []*comparison) {
	// The most informative match comes first, and supplies the text of the finding.
	matches := slices.Clone(x.matches)
	slices.SortStableFunc(matches, func(a, b match) int { return cmp.Compare(b.priority(), a.priority()) })
	for _, m := range matches {
		// Facts are only counted, so an old flow matches too if a new one has the same fact. So does the old
		// holder of bytes that get a second one.
		isNewCounterpart := func(other match) bool {
			isOtherHolder := m.hasOtherHolder && m.sharesBytesWith(other.flow)
			return (other.fact == m.fact || isOtherHolder) && x.isOnNewLine(other.flow)
		}
		isOldFlow := !x.isOnNewLine(m.flow) && slices.ContainsFunc(matches, isNewCounterpart)
		if isOldFlow || x.repeatsCallee(m, all) {
			continue
		}
		found := x.findingOf(m)
		i := slices.IndexFunc(x.findings, func(other Finding) bool { return other.Line == found.Line || other.overlapsAny(found.Values) })
		if i < 0 {
			x.findings = append(x.findings, found)
			continue
		}
		merged := &x.findings[i]
		merged.Review = min(merged.Review, found.Review)
		merged.CallEnds = append(merged.CallEnds, found.CallEnds...)
		merged.addValues(found.Values, found.IsReuse)
	}
}

func (f *Finding) overlapsAny(values []Value) bool {
	return slices.ContainsFunc(values, func(v Value) bool { return slices.ContainsFunc(f.Values, v.overlaps) })
}

// addValues adds values to f, and keeps only the inner one of two nested values. In append(b, x), a copy of b
// makes the result private too.
func (f *Finding) addValues(values []Value, isReuse bool) {
	if len(f.Values) == 0 {
		f.IsReuse = isReuse
	}
	for _, v := range values {
		if slices.ContainsFunc(f.Values, v.contains) {
			continue
		}
		f.Values = slices.DeleteFunc(f.Values, func(outer Value) bool { return outer.contains(v) })
		f.Values = append(f.Values, v)
	}
}
