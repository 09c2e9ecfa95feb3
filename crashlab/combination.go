package crashlab

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Values of the fields of a Combination, as they are written in CSV and on the command line.
const (
	DualWrite = "dual-write" // commits the order, then publishes
	Outbox    = "outbox"     // commits the order with its message; a dispatcher publishes

	// Crash points: the moments at which the producer or the consumer dies.
	NoCrash      = "none"          // producer or consumer: does not die
	BeforeCommit = "before-commit" // producer: before the order is committed
	AfterCommit  = "after-commit"  // producer: before publishing; consumer: before acknowledging
	AfterPublish = "after-publish" // producer: after the broker has accepted the message
	BeforeEffect = "before-effect" // consumer: after receiving the message
	AfterEffect  = "after-effect"  // consumer: before its commit

	// Consumers. The effect is what a consumer does for a message, such as billing the order.
	NoDedup     = "no-dedup"     // runs the effect for every delivery
	Inbox       = "inbox"        // stores the message's ID in the same transaction as the effect
	SeenCache   = "seen-cache"   // keeps the message's ID in memory
	ClaimFirst  = "claim-first"  // commits the message's ID, then runs the effect
	RecordAfter = "record-after" // commits the effect, then the message's ID
	AckFirst    = "ack-first"    // acknowledges, then runs the effect

	Database = "database" // the effect is a row in the consumer's database
	External = "external" // the effect is a call to the API of a third party, the provider

	NoProvider = "n/a"    // the effect is in the database
	NoKey      = "no-key" // the provider executes every call, even a repeated one
	Key        = "key"    // the provider recognises a repeated call by its idempotency key
)

// MaxExtra is the largest number of extra deliveries in the combinations of All. A Combination may have more.
const MaxExtra = 3

// Combination is one scenario: how the producer and the consumer are built, and when each of them dies.
type Combination struct {
	Producer      string `json:"producer"`
	ProducerCrash string `json:"producer_crash"`
	Consumer      string `json:"consumer"`
	ConsumerCrash string `json:"consumer_crash"` // happens during the first delivery
	Effect        string `json:"effect"`
	Provider      string `json:"provider"`
	Extra         int    `json:"extra"` // number of duplicate deliveries that the broker adds even without a crash
}

// Example is the combination that the crash lab shows first. The producer and the consumer both die, and the
// effect still happens exactly once.
var Example = Combination{Outbox, AfterPublish, Inbox, AfterEffect, Database, NoProvider, 1}

// A Selector is a field of Combination with the values that it may have.
type Selector struct {
	Name   string
	Values []string
}

// Selectors lists the fields of Combination in their order.
var Selectors = []Selector{
	{"producer", []string{DualWrite, Outbox}},
	{"producer_crash", []string{NoCrash, BeforeCommit, AfterCommit, AfterPublish}},
	{"consumer", []string{NoDedup, Inbox, SeenCache, ClaimFirst, RecordAfter, AckFirst}},
	{"consumer_crash", []string{NoCrash, BeforeEffect, AfterEffect, AfterCommit}},
	{"effect", []string{Database, External}},
	{"provider", []string{NoProvider, NoKey, Key}},
	{"extra", []string{"0", "1", "2", "3"}},
}

// Values returns the fields of c in the order of Selectors.
func (c Combination) Values() []string {
	return []string{c.Producer, c.ProducerCrash, c.Consumer, c.ConsumerCrash, c.Effect, c.Provider, strconv.Itoa(c.Extra)}
}

// Parse returns the Combination with the given values, which are in the order of Selectors. The error lists every
// invalid value.
func Parse(values []string) (Combination, error) {
	if len(values) != len(Selectors) {
		return Combination{}, fmt.Errorf("crashlab: %d values, want %d", len(values), len(Selectors))
	}
	var errs []error
	extra, err := strconv.Atoi(values[6])
	if err != nil || extra < 0 {
		errs = append(errs, fmt.Errorf("extra %q: want a number from 0", values[6]))
	}
	for i, s := range Selectors[:6] {
		if !slices.Contains(s.Values, values[i]) {
			errs = append(errs, fmt.Errorf("%s %q: want %s", s.Name, values[i], strings.Join(s.Values, ", ")))
		}
	}
	c := Combination{values[0], values[1], values[2], values[3], values[4], values[5], extra}
	if len(errs) == 0 && (c.Effect == Database) != (c.Provider == NoProvider) {
		errs = append(errs, fmt.Errorf("effect %s with provider %s: a provider contract belongs to an external effect, and only to that", c.Effect, c.Provider))
	}
	if len(errs) > 0 {
		return Combination{}, fmt.Errorf("crashlab: %w", errors.Join(errs...))
	}
	return c, nil
}

// All returns every combination with 0 to MaxExtra extra deliveries. The last selector changes fastest.
func All() []Combination {
	prefixes := [][]string{nil}
	for _, s := range Selectors {
		var extended [][]string
		for _, values := range prefixes {
			for _, v := range s.Values {
				extended = append(extended, append(slices.Clip(values), v))
			}
		}
		prefixes = extended
	}
	var valid []Combination
	for _, values := range prefixes {
		if c, err := Parse(values); err == nil {
			valid = append(valid, c)
		}
	}
	return valid
}
