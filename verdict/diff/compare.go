package diff

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/verdict"
	short "github.com/msgpath/msgpath/verdict/internal/abridge"
)

// Result is what a comparison found, in the order in which a reader wants it.
type Result struct {
	Exit     int       `json:"exit"`               // exit code of the process, as verdict.ExitFailed
	Verdict  string    `json:"verdict"`            // WORSE, COSTLIER, BETTER, SAME, UNUSABLE or NOTHING COMPARED
	Causes   []Cause   `json:"causes,omitempty"`   // changes of the code, the worse first
	Problems []Problem `json:"problems,omitempty"` // what vanished or proves nothing, the worst first
	Notes    []string  `json:"notes,omitempty"`    // what was not compared and is no fault
	Equal    int       `json:"equal"`              // counts that did not change
	Times    []Time    `json:"times,omitempty"`    // the judged metric of each series
	Others   []Time    `json:"others,omitempty"`   // metrics that are shown and never judged

	Effects int `json:"effects,omitempty"` // how many of Equal are verdict.Effects

	Counted  []string `json:"counted,omitempty"`  // events that both sides count, as "decodes"
	Measured []string `json:"measured,omitempty"` // times and allocations that were compared, as "time/op"
	Rises    []string `json:"rises,omitempty"`    // what is slower or allocates more, and does not fail the comparison
	Falls    []string `json:"falls,omitempty"`    // what is faster or allocates less
}

// Problem is a reason to fail other than a changed count.
type Problem struct {
	Exit     int    `json:"exit"`
	Sentence string `json:"sentence"`

	about []string // series, runs or call sites
}

// Options change how a comparison ends. By default counts alone decide the exit code.
type Options struct {
	// StrictTimes fails the comparison for a series that became slower. It is for sides that
	// ran by turns: a machine that was busier for one side looks like slower code. A time
	// that cannot be judged fails too.
	StrictTimes bool

	// EveryChange fails the comparison for a change for the better too. It is for a lock file:
	// what the lock still allows could come back unseen.
	EveryChange bool

	// StrictAllocs fails the comparison for more allocations or allocated bytes, and if no
	// series has any to compare.
	StrictAllocs bool
}

// comparison is the state of one call of Compare.
type comparison struct {
	evidence.Comparison
	pairs     []*pair
	goneSites map[string]bool
	remarks   []Problem      // those with verdict.ExitOK become notes
	position  map[string]int // in remarks, by exit code and sentence

	changed map[string]bool                       // events of traces
	advice  []Change                              // of a trace's costs that do not decide the exit code
	varying map[string]float64                    // lines whose work depends on scheduling, and how much
	chains  [2]map[verdict.Series][]verdict.Chain // cache of stacksOf

	review           *review // nil in [Compare]
	gatedAllocations bool    // some were compared under StrictAllocs
}

// report records a problem or a note. Those with the same sentence are joined.
func (c *comparison) report(exit int, sentence, about string) {
	key := fmt.Sprint(exit, sentence)
	i, known := c.position[key]
	if !known {
		i, c.remarks = len(c.remarks), append(c.remarks, Problem{Exit: exit, Sentence: sentence})
		c.position[key] = i
	}
	if about != "" {
		c.remarks[i].about = append(c.remarks[i].about, about)
	}
}

func (c *comparison) failed() bool {
	return slices.ContainsFunc(c.remarks, func(p Problem) bool { return p.Exit != verdict.ExitOK })
}

// Compare compares two states of the code.
func Compare(before, after verdict.Record, o Options) Result { return compare(before, after, o, nil) }

func compare(before, after verdict.Record, o Options, review *review) Result {
	before.AlignSites(&after)
	after.AlignSites(&before)
	c := comparison{Comparison: evidence.Match(before, after), goneSites: make(map[string]bool), position: make(map[string]int), changed: make(map[string]bool), varying: make(map[string]float64), review: review}
	tolerance := c.After.Tolerance()
	for _, p := range c.Pairs {
		c.pairs = append(c.pairs, newPair(p, tolerance))
	}
	c.reportEvidence()
	for _, note := range unique(slices.Concat(evidence.Caveats(before), evidence.Caveats(after))) {
		c.report(verdict.ExitOK, note, "")
	}

	changes, equal := c.compareFacts(o)
	r := Result{Causes: causesOf(changes), Effects: c.compareEffects()}
	r.Equal, r.Counted = equal+r.Effects, c.counted(r.Effects > 0)
	c.reportChance()
	var named verdict.Record // paths that a reader meets
	for _, change := range changes {
		named.Runs = append(named.Runs, verdict.Run{Series: change.Series})
	}
	if explained := verdict.ExplainPaths(named); explained != "" {
		c.report(verdict.ExitOK, explained, "")
	}

	r.Times, r.Others = compareTimes(c.Before, c.After, c.pairs)
	c.reportAdvice(&r)
	c.reportCosts(&r, o)
	if r.Exit = o.exitOf(r.Causes); r.Exit == verdict.ExitOK && !c.failed() {
		c.requireVerdict(r, o)
	}

	for _, p := range c.remarks {
		p.Sentence = strings.TrimSuffix(p.Sentence+": "+list(abridge(p.about)), ": ")
		if p.Exit == verdict.ExitOK {
			r.Notes = append(r.Notes, p.Sentence)
		} else {
			r.Problems = append(r.Problems, p)
		}
	}
	r.conclude()
	return r
}

// exitOf returns the exit code that changed counts call for.
func (o Options) exitOf(causes []Cause) int {
	if slices.ContainsFunc(causes, func(c Cause) bool { return o.EveryChange || !c.Better }) {
		return verdict.ExitFailed
	}
	return verdict.ExitOK
}

// conclude raises the exit code to that of the worst problem, and sets the verdict. An invalid run
// (3) outweighs a rise (1).
func (r *Result) conclude() {
	slices.SortStableFunc(r.Problems, func(a, b Problem) int { return b.Exit - a.Exit })
	if len(r.Problems) > 0 {
		r.Exit = max(r.Exit, r.Problems[0].Exit)
	}
	r.Verdict = r.Headline()[0].Verdict
}

// Join returns one result with the findings of several about the same change, such as a comparison
// of counts and one of times. Its exit code is the highest of theirs and of their problems.
func Join(results ...Result) (all Result) {
	for _, r := range results {
		all.Exit, all.Equal, all.Effects = max(all.Exit, r.Exit), all.Equal+r.Equal, all.Effects+r.Effects
		all.Causes, all.Problems, all.Notes = append(all.Causes, r.Causes...), append(all.Problems, r.Problems...), append(all.Notes, r.Notes...)
		all.Times, all.Others = append(all.Times, r.Times...), append(all.Others, r.Others...)
		all.Counted, all.Measured = unique(append(all.Counted, r.Counted...)), unique(append(all.Measured, r.Measured...))
		all.Rises, all.Falls = append(all.Rises, r.Rises...), append(all.Falls, r.Falls...)
	}
	if all.Equal+len(all.Causes)+len(all.Problems)+len(all.Measured)+len(all.Rises) == 0 {
		all.Problems = []Problem{{Exit: verdict.ExitUnexamined, Sentence: "no count is known, and no time could be compared"}}
	}
	all.conclude()
	return all
}

// reportEvidence reports invalid runs, and whatever only one side has.
func (c *comparison) reportEvidence() {
	for i, run := range slices.Concat(c.Before.Runs, c.After.Runs) {
		side := "before"
		if i >= len(c.Before.Runs) {
			side = "after"
		}
		if run.Unusable != "" {
			c.report(verdict.ExitUnusable, fmt.Sprintf("a run %s the change is invalid, %s", side, run.Unusable), fmt.Sprintf("%s run %d", run.Name(), run.Number))
		}
	}
	ambiguous := slices.ContainsFunc(c.Gaps, func(g evidence.Gap) bool { return g.What == evidence.Ambiguous })
	if len(c.pairs) == 0 && !c.failed() && !ambiguous { // nothing vanished from files that have nothing in common
		c.report(verdict.ExitUnexamined, "no scenario and path ran both before and after the change", "")
		c.report(verdict.ExitOK, "measured only before the change", list(abridge(names(c.Before.Series()))))
	} else {
		for _, gap := range c.Gaps {
			c.report(gap.Exit, gap.What, gap.Name())
		}
	}
	if len(c.pairs) > 0 && c.After.Sites != nil {
		for _, site := range without(c.Before.Sites, c.After.Sites) {
			c.goneSites[site] = true
			c.report(verdict.ExitFailed, "no longer a declared call site", site)
		}
	}
	for _, name := range names(slices.DeleteFunc(c.After.Series(), c.Before.Has)) {
		c.report(verdict.ExitOK, "measured only after the change", name)
	}
}

// requireVerdict fails a comparison that would pass only because nothing was decided.
func (c *comparison) requireVerdict(r Result, o Options) {
	judged := make(map[verdict.Series]bool)
	for _, t := range r.Times {
		if t.Answer != NotJudged {
			judged[t.Series] = true
		}
	}
	switch counted := r.Equal+len(r.Causes) > 0; {
	case !counted && slices.ContainsFunc(c.pairs, func(p *pair) bool { return p.Before[0].Messages > 0 }): // no benchmark of others
		c.report(verdict.ExitUnusable, "neither side counted, build with -tags=msgpathcounters", "")
	case !counted && len(judged) == 0 && !c.gatedAllocations:
		c.report(verdict.ExitUnexamined, "no count is known, and no time could be compared", "")
	case o.StrictTimes:
		for _, p := range c.pairs {
			timed := slices.ContainsFunc(verdict.Primary, func(metric string) bool { return len(c.values(p, metric)[0]) > 0 })
			if !judged[p.Series] && (timed || len(r.Times) == 0) {
				c.report(verdict.ExitUnexamined, "--strict-times is set, and the time could not be compared", p.Name())
			}
		}
	}
}

// verdictOf is one word for an exit code.
func verdictOf(exit int) string {
	return map[int]string{
		verdict.ExitOK: "SAME", verdict.ExitFailed: "WORSE", verdict.ExitUnusable: "UNUSABLE", verdict.ExitUnexamined: "NOTHING COMPARED",
	}[exit]
}

// pair is a series that ran on both sides.
type pair struct {
	evidence.Pair
	rounding float64 // difference of counts that rounding explains
	traced   bool
}

func newPair(matched evidence.Pair, tolerance float64) *pair {
	p := &pair{Pair: matched, rounding: tolerance, traced: matched.After[0].Traced}
	if p.Totals || evidence.DetailOf(p.After[0]) != evidence.ByNode {
		p.rounding = max(tolerance, 0.9/p.resolution())
	}
	return p
}

// resolution returns among how many messages one event shows in rounded counts. Benchmark lines
// and the CSV of another implementation have three decimals, and ours as many as its runs need.
func (p *pair) resolution() float64 {
	const threeDecimals = 1000
	if p.Totals && p.Before[0].Messages+p.After[0].Messages == 0 && slices.Contains(p.Formats[:], evidence.GoBench) {
		return threeDecimals / 10 // go test prints four digits, so the sites may not add up to an earlier total
	}
	if p.Foreign || slices.Contains(p.Formats[:], evidence.GoBench) {
		return threeDecimals
	}
	least := math.Inf(1)
	for _, n := range []int{p.Before[0].Messages, p.After[0].Messages} {
		if n > 0 {
			least = min(least, float64(n))
		}
	}
	if math.IsInf(least, 1) {
		return threeDecimals
	}
	return max(least, threeDecimals)
}

func names(all []verdict.Series) (names []string) {
	for _, s := range all {
		names = append(names, s.Name())
	}
	return names
}

// without returns the words that are not among others.
func without(words, others []string) []string {
	excluded := make(map[string]bool, len(others))
	for _, word := range others {
		excluded[word] = true
	}
	return slices.DeleteFunc(slices.Clone(words), func(word string) bool { return excluded[word] })
}

// unique returns the first occurrence of each word.
func unique(words []string) (all []string) {
	seen := make(map[string]bool)
	for _, word := range words {
		if !seen[word] {
			seen[word], all = true, append(all, word)
		}
	}
	return all
}

// abridge replaces the end of a long list with its length.
func abridge(words []string) []string { return short.List(words, "%d more") }

// list joins words as a sentence does: "a, b and c".
func list(words []string) string {
	if len(words) < 2 {
		return strings.Join(words, "")
	}
	return strings.Join(words[:len(words)-1], ", ") + " and " + words[len(words)-1]
}
