package crashlab

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
)

// Verdict is the outcome of a run: whether the order had its effect once, more than once or never.
type Verdict string

// Verdicts. A run has exactly one of them.
const (
	OneEffect  Verdict = "one effect"
	Duplicate  Verdict = "duplicate effects"
	LostIntent Verdict = "accepted intent lost" // the order is stored, and no message was ever published
	LostEffect Verdict = "effect lost"          // the message was delivered, and had no effect
)

// Headline returns the verdict as a sentence.
func (v Verdict) Headline() string {
	return map[Verdict]string{
		OneEffect:  "Exactly one effect: nothing was lost or applied twice",
		Duplicate:  "More than one effect: this setup lets a repeat through",
		LostIntent: "No effect: the order was accepted, and its message never left",
		LostEffect: "No effect: the message arrived, and nothing came of it",
	}[v]
}

// Result is a complete run of one Combination.
type Result struct {
	State         // the final state
	Steps []State // the state after each step; the last one equals State
}

// Run runs c from the start until nothing is left to do.
func Run(c Combination) Result {
	r := Result{State: Start(c)}
	for !r.AtRest() {
		r.State = r.Next()
		r.Steps = append(r.Steps, r.State)
	}
	return r
}

// Verdict returns the outcome of a run whose final state is s.
func (s State) Verdict() Verdict {
	switch {
	case s.Publications == 0:
		return LostIntent
	case s.Effects == 0:
		return LostEffect
	case s.Effects > 1:
		return Duplicate
	default:
		return OneEffect
	}
}

// Holds reports whether the design of c gives exactly one effect for every pair of a producer crash and a consumer
// crash, with 0 to MaxExtra extra deliveries. The design is all of c except its crashes and extra deliveries.
func (c Combination) Holds() bool {
	for _, c.ProducerCrash = range Selectors[1].Values { // "producer_crash"
		for _, c.ConsumerCrash = range Selectors[3].Values { // "consumer_crash"
			for c.Extra = range MaxExtra + 1 {
				if Run(c).Verdict() != OneEffect {
					return false
				}
			}
		}
	}
	return true
}

// Reason says in a sentence or two why this run ended as it did.
func (r Result) Reason() string {
	consumerDied := slices.ContainsFunc(r.Steps, func(s State) bool { return s.Kind == ConsumerDies })
	rolledBack := consumerDied && r.ConsumerCrash == AfterEffect && r.Effect == Database && r.Consumer != RecordAfter
	skipped := slices.ContainsFunc(r.Steps, func(s State) bool { return s.Kind == Skip })
	// The crash left an effect behind and caused a redelivery. An AckFirst consumer gets no redelivery.
	crashRepeatedEffect := r.ConsumerCrash == AfterEffect && !rolledBack && r.Consumer != AckFirst
	switch verdict := r.Verdict(); {
	case verdict == LostIntent:
		return "The order was committed and its message was not. An outbox commits both at once."
	case verdict == LostEffect && r.Consumer == ClaimFirst && rolledBack:
		return "The consumer remembered the message before the crash undid its effect, and then skipped the repeat."
	case verdict == LostEffect && r.Consumer == ClaimFirst:
		return "The consumer remembered the message before it had an effect, and then skipped the repeat."
	case verdict == LostEffect && rolledBack:
		return "The broker had its acknowledgement before the crash undid the effect, so it sends nothing again."
	case verdict == LostEffect:
		return "The broker had its acknowledgement before there was an effect, so it sends nothing again."

	case verdict == Duplicate && crashRepeatedEffect && r.Consumer == Inbox:
		return "The external effect was done before the crash. No rollback of the inbox reaches it."
	case verdict == Duplicate && crashRepeatedEffect && r.Effects > 2:
		return "The effect was done before the crash, and stayed. Nothing recognises the other copies either."
	case verdict == Duplicate && crashRepeatedEffect:
		return "The effect was done before the crash, and nothing had recorded that yet. So it was run again."
	case verdict == Duplicate && r.Consumer == SeenCache:
		return "The consumer's memory died with it, and the effect stayed."
	case verdict == Duplicate:
		return "Nothing recognises a repeated delivery, so it has its effect again."

	case r.Calls > 1:
		return "The effect was asked for more than once. The provider's key made the repeats harmless."
	case rolledBack && r.Consumer == Inbox && skipped:
		return "The crash undid effect and inbox entry together. The inbox stopped the later copies."
	case rolledBack && r.Consumer == Inbox:
		return "The crash undid effect and inbox entry together, so the next delivery did both."
	case rolledBack && skipped:
		return "The crash undid the effect. The consumer recognised the later copies."
	case rolledBack:
		return "The crash undid the effect, so the next copy was the first to count."
	case r.Deliveries == 1:
		return "The message was delivered once, so nothing had to be recognised."
	case !skipped:
		return "The crash came before the effect, so the next copy was the first to count."
	case r.Consumer == Inbox:
		return "The inbox stopped every copy that came after the effect."
	default:
		return "The consumer recognised every copy that came after the effect."
	}
}

// Header names the columns of Row.
var Header = strings.Split("producer,producer_crash,consumer,consumer_crash,effect,provider,extra,"+
	"publications,deliveries,effects,lost_intent,lost_effect,verdict,steps", ",")

// Row returns the result as a row of CSV.
func (r Result) Row() []string {
	verdict := r.Verdict()
	digit := map[bool]string{false: "0", true: "1"}
	return append(r.Values(), strconv.Itoa(r.Publications), strconv.Itoa(r.Deliveries), strconv.Itoa(r.Effects),
		digit[verdict == LostIntent], digit[verdict == LostEffect], string(verdict), strconv.Itoa(len(r.Steps)))
}

// StoredHeader names the four values that Stored returns.
var StoredHeader = [4]string{"Order", "Outbox pending", "Inbox committed", "Effects"}

// Stored returns four short texts that say what is stored in state s: the order, the message in the outbox, the
// inbox entry and the number of effects. "None" means that this design has no outbox, or no inbox.
func (s State) Stored() [4]string {
	yesNo := map[bool]string{false: "No", true: "Yes"}
	stored := [4]string{"Absent", yesNo[s.Pending], yesNo[s.Known], strconv.Itoa(s.Effects)}
	if s.Order {
		stored[0] = "Committed"
	}
	if s.Producer == DualWrite {
		stored[1] = "None"
	}
	switch {
	case s.Consumer == NoDedup || s.Consumer == AckFirst:
		stored[2] = "None"
	case s.Consumer == SeenCache && s.Known:
		stored[2] = "In memory"
	}
	return stored
}

// String formats r for a terminal: the verdict and its reason, the counts, and a table of the steps.
func (r Result) String() string {
	var b strings.Builder
	verdict := r.Verdict()
	lost := map[Verdict]int{LostIntent: 1, LostEffect: 1}[verdict]
	fmt.Fprintf(&b, "%s.\n%s\n\n", verdict.Headline(), r.Reason())
	fmt.Fprintf(&b, "publications %d, deliveries %d, effects %d, lost %d\n\n", r.Publications, r.Deliveries, r.Effects, lost)
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "Step\tEvent\t%s\n", strings.Join(StoredHeader[:], "\t"))
	for i, s := range r.Steps {
		stored := s.Stored()
		fmt.Fprintf(w, "%2d. %s\t%s\t%s\n", i+1, s.Actor, s.Event, strings.Join(stored[:], "\t"))
	}
	w.Flush()
	return b.String()
}
