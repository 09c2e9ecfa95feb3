// Package evidence, with the packages below it, holds every decision behind a verdict. Readers accept
// whatever is well formed, and this package decides whether it is enough. Packages diff and gate walk
// the records, apply these rules and word the result.
//
//   - evidence decides what is valid and what can be compared: [Check] and [Match]
//   - evidence/rule has all tolerances and noise rules
//   - evidence/outcome has the kinds of problems, and ranks the outcomes
//   - evidence/event and evidence/format are the tables of events and of input formats
//
// # How a comparison fails
//
// The outcome of a comparison is outcome.Worst of the following.
//
// 1. A run is invalid. [Check] and [Match] mark a run that has the row of only one role, that is a trace
// in which no work recurs, or that is [Silent] where counts are expected. A reader marks what only it
// can see: a lost message, a run that appears twice, a role without some count or with too few events
// (rule.RolesLackEvents), a counting build that counted nothing, a benchmark or test binary that failed,
// was cut short or resets its timer in every iteration, and a trace that lost events or saw no message.
//
// 2. Something of the baseline is missing or cannot be compared. [Match] lists each [Gap], and
// outcome.Problem has the outcome of each kind.
//
// 3. An exact count rose at a place: one event at one call site of one node, or in total if the sides are
// broken down differently. rule.ShiftOf decides, within rule.Sides.CountTolerance. A fall elsewhere does
// not offset it, except in a trace of format 1, whose call sites are functions that may be renamed.
//
// 4. The bytes at such a place rose. They are compared like counts if [Comparison.HasExactBytes], not at
// all if [Comparison.OtherWorkload] says so, and else within rule.Sides.ByteTolerance.
//
// 5. Traced work rose. The figures of a trace leave out start-up work (rule/startup.go) and have a steady
// part (rule/steady.go). Each event is summed over all call sites ([WorkOf]). If [TreatsAsRepeats], the
// lines that rule.IsNoisy finds are left out. rule.CompareRuns then applies rule.Rise: the steady count
// rose, a loop runs more often, the bytes rose, or the steady allocations or their bytes rose. A rise
// fails unless rule.IsAdvisory, or unless msgpath check has a record that accepts exactly that count.
//
// 6. A strict option is set. Sampled allocations then fail by rule.AllocationsRose. A time fails if it
// is slower at rule.Alpha and rule.TimeIsMaterial. Against msgpath's own lock, a fall fails too.
//
// 7. The aliasing check of msgpath check saw a use of invalid bytes that [NewUses] finds new, and that
// the settings do not accept. A result that only shares its caller's memory is a note.
//
// # How a budget fails
//
// Rule 1 applies, and so does a [Gap] of rows if there is a base. A count must stay within its bounds in
// every run, and any other figure in the median (rule.Exceeds). A limit with the field traced fails
// by rule.Rise. A figure that was not measured makes the gate invalid, and a limit that matches nothing
// or is for other settings leaves it unexamined.
//
// # Dropped events
//
// An event of --event is dropped if a trace adds fewer of its kind, such as decode, than its baseline.
// Renaming one or adding more is fine. An event whose package lacks the function fails the build,
// unless that package is main or is not in the program: several programs may share their settings. It
// then counts as dropped, unless another trace has it. In package main, each trace that had the
// function must still have it.
//
// # What a baseline may have in addition
//
// These gaps are only notes: fewer runs of every benchmark, metrics that the other format or
// workload does not have, bytes of another workload, and a lock's +light, +waku or +line paths when the
// run has none of that kind.
//
// No function here modifies its arguments, and [Check] and [Match] take linear time.
package evidence
