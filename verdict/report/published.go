package report

import "github.com/msgpath/msgpath/verdict"

// publishedSource is where the figures of this file come from.
const publishedSource = "The published figures are the phase 1 message-path baseline of a Nim relay, from " +
	"github.com/logos-messaging/logos-delivery at commit 2a4da679f2 (harness cf8502eb49). Each run has 1,000 messages, " +
	"after 100 of warm-up in micro and 50 in macro, with seed 42 and payloads of 10, 50 and 150 kB in shares of 25, 50 and 25 %."

// publishedFigures are the published counts and bytes per message. The two published runs of micro agree on them.
var publishedFigures = []struct {
	metric       string
	micro, macro float64
}{
	{"decodes/msg", 2, 6},
	{"hashes/msg", 2, 5},
	{"decoded bytes/msg", 130.11e3, 390.33e3},
	{"hashed bytes/msg", 130e3, 325e3},
}

// publishedBreakdown lists the steps in which each node of the Nim relay decodes and hashes. That relay's document
// omits the publisher's topic handler, but a run of its harness shows that decode, and the published total includes it.
var publishedBreakdown = []struct {
	series              verdict.Series
	role, metric, steps string
}{
	{microBaseline, verdict.RoleAll, "decodes/msg", "2: validator, topic handler"},
	{microBaseline, verdict.RoleAll, "hashes/msg", "2: archive, store sync"},
	{macroBaseline, verdict.RolePublisher, "decodes/msg", "2: send observer, topic handler"},
	{macroBaseline, verdict.RolePublisher, "hashes/msg", "2: publish, send observer"},
	{macroBaseline, verdict.RoleReceiver, "decodes/msg", "4: receive observer, validator, validated observer, topic handler"},
	{macroBaseline, verdict.RoleReceiver, "hashes/msg", "3: validated observer, archive, store sync"},
}
