package page

import (
	"slices"
	"strconv"

	"github.com/msgpath/msgpath/crashlab"
)

// group is a column of selectors.
type group struct {
	Title   string
	Choices []selector
}

// selector is a set of radio buttons.
type selector struct {
	Name, Legend string
	Options      []option
	Off          string // explanation shown while the selector does not apply
	Note         string // explanation shown at first, for crashlab.Example
}

// option is a radio button. A run's number, its index in crashlab.All, is the sum of the Values of its options.
type option struct {
	modelValue  string // value in crashlab.Selectors
	Before      string // text shown between the previous option and this one
	Label, Note string
	Value       int
	Checked     bool
}

// newChoices returns the selectors, with the options of crashlab.Example checked.
func newChoices() []selector {
	sets := []selector{
		{Name: "producer", Legend: "Producer", Options: []option{
			{modelValue: crashlab.Outbox, Label: "Outbox", Note: "Stores the order and its message in one commit."},
			{modelValue: crashlab.DualWrite, Label: "Dual write", Note: "Commits the order, then publishes."},
		}},
		{Name: "consumer", Legend: "Consumer", Options: []option{
			{modelValue: crashlab.Inbox, Label: "Inbox", Note: "Notes the message in the transaction of the effect."},
			{modelValue: crashlab.NoDedup, Label: "No dedup", Note: "Takes every delivery for a new message."},
			{modelValue: crashlab.SeenCache, Before: "often built by mistake:", Label: "Seen cache", Note: "Notes the message in memory, as gossipsub does."},
			{modelValue: crashlab.ClaimFirst, Label: "Claim first", Note: "Commits the note, then starts on the effect."},
			{modelValue: crashlab.RecordAfter, Label: "Record after", Note: "Finishes the effect, then commits the note."},
			{modelValue: crashlab.AckFirst, Label: "Ack first", Note: "Acknowledges, then starts on the effect."},
		}},
		{Name: "effect", Legend: "Effect", Options: []option{
			{modelValue: crashlab.Database, Label: "Database", Note: "A row in the same database."},
			{modelValue: crashlab.External, Label: "External API", Note: "No rollback reaches it."},
		}},
		{Name: "provider", Legend: "Provider", Off: "For an external API.", Options: []option{
			{modelValue: crashlab.NoKey, Label: "No key", Note: "Carries out each call."},
			{modelValue: crashlab.Key, Label: "Stable key", Note: "Carries out each key once."},
		}},
		{Name: "producer_crash", Legend: "Producer dies", Options: []option{
			{modelValue: crashlab.NoCrash, Label: "Never", Note: "It works to the end."},
			{modelValue: crashlab.BeforeCommit, Label: "Before commit", Note: "Nothing is stored, and the caller tries again."},
			{
				modelValue: crashlab.AfterCommit, Label: "Before publish",
				Note: "The order is stored, and its message is not out.",
			},
			{modelValue: crashlab.AfterPublish, Label: "After publish", Note: "The message is out, and nothing stored says so."},
		}},
		{Name: "consumer_crash", Legend: "Consumer dies", Off: "Nothing is delivered.", Options: []option{
			{modelValue: crashlab.NoCrash, Label: "Never", Note: "It works to the end."},
			{modelValue: crashlab.BeforeEffect, Label: "Before effect", Note: "It has the message, and has done nothing."},
			{modelValue: crashlab.AfterEffect, Label: "After effect", Note: "The effect has run, and its commit has not."},
			{modelValue: crashlab.AfterCommit, Label: "After commit", Note: "All is stored, and the broker does not know."},
		}},
		{Name: "extra", Legend: "Extra deliveries", Off: "Nothing is delivered."},
	}
	for i := range crashlab.MaxExtra + 1 {
		sets[6].Options = append(sets[6].Options, option{modelValue: strconv.Itoa(i), Label: strconv.Itoa(i), Note: "Copies that the broker repeats without a crash."})
	}

	for i := range sets {
		set := &sets[i]
		selectorIndex := slices.IndexFunc(crashlab.Selectors, func(s crashlab.Selector) bool { return s.Name == set.Name })
		chosen := -1
		for j := range set.Options {
			o := &set.Options[j]
			o.Value = slices.Index(crashlab.Selectors[selectorIndex].Values, o.modelValue) * runNumberStrides[set.Name]
			if set.Name == "provider" {
				o.Value -= runNumberStrides[set.Name] // its first value is "n/a", which has no button
			}
			if o.modelValue == crashlab.Example.Values()[selectorIndex] {
				chosen = j
			}
		}
		if chosen >= 0 {
			set.Note = set.Options[chosen].Note
		} else {
			chosen = 0
			set.Note = set.Off
		}
		set.Options[chosen].Checked = true
	}
	return sets
}

// runNumberStrides says, for each selector, how far a run moves in crashlab.All if that selector takes its next value.
var runNumberStrides = map[string]int{
	"producer": 1152, "producer_crash": 288, "consumer": 48, "consumer_crash": 12, "effect": 4, "provider": 4, "extra": 1,
}

// example is a button that selects a suggested combination. Run is the combination's index in crashlab.All.
type example struct {
	Label string
	Run   int
}

func newExamples(runNumbers map[crashlab.Combination]int) []example {
	bothDie := crashlab.Example
	apiCall, apiCallWithKey, dualWrite := bothDie, bothDie, bothDie
	apiCall.Effect, apiCall.Provider = crashlab.External, crashlab.NoKey
	apiCallWithKey.Effect, apiCallWithKey.Provider = crashlab.External, crashlab.Key
	dualWrite.Producer, dualWrite.ProducerCrash = crashlab.DualWrite, crashlab.AfterCommit
	return []example{
		{"Both sides die", runNumbers[bothDie]},
		{"The effect is an API call", runNumbers[apiCall]},
		{"The API knows a key", runNumbers[apiCallWithKey]},
		{"There is no outbox", runNumbers[dualWrite]},
	}
}
