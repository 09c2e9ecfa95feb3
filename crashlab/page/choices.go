package page

import (
	"slices"
	"strconv"

	"github.com/msgpath/msgpath/crashlab"
)

// group is a titled set of selectors in the page's form.
type group struct {
	Title   string
	Choices []selector
}

// selector is a set of radio buttons that chooses one field of a crashlab.Combination.
type selector struct {
	Name, Legend string
	Options      []option
	Off          string // text shown in place of Note while the selector is disabled
	Note         string // explanation that the page starts with, which is the one for crashlab.Example
}

// option is a radio button. The script adds up the Values of the checked options to get the run number, which is the
// index of the chosen combination in crashlab.All.
type option struct {
	modelValue  string // the field's value in the model, such as crashlab.Outbox
	Before      string // text shown between the previous option and this one
	Label, Note string
	Value       int
	Checked     bool
}

// newSelectors returns the selectors, with the options of crashlab.Example checked.
func newSelectors() []selector {
	selectors := []selector{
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
	// Add the options of "extra", the last selector.
	for i := range crashlab.MaxExtra + 1 {
		selectors[6].Options = append(selectors[6].Options, option{modelValue: strconv.Itoa(i), Label: strconv.Itoa(i), Note: "Copies that the broker repeats without a crash."})
	}

	for i := range selectors {
		sel := &selectors[i]
		modelIndex := slices.IndexFunc(crashlab.Selectors, func(s crashlab.Selector) bool { return s.Name == sel.Name })
		chosen := -1
		for j := range sel.Options {
			o := &sel.Options[j]
			o.Value = slices.Index(crashlab.Selectors[modelIndex].Values, o.modelValue) * runNumberStrides[sel.Name]
			if sel.Name == "provider" {
				o.Value -= runNumberStrides[sel.Name] // the provider's first value is "n/a", which has no button
			}
			if o.modelValue == crashlab.Example.Values()[modelIndex] {
				chosen = j
			}
		}
		if chosen >= 0 {
			sel.Note = sel.Options[chosen].Note
		} else {
			chosen = 0
			sel.Note = sel.Off
		}
		sel.Options[chosen].Checked = true
	}
	return selectors
}

// runNumberStrides says, for each selector, by how much the run number grows when the selector takes its next value.
// For example, changing the producer from DualWrite to Outbox moves 1152 entries ahead in crashlab.All.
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
