package report

import "github.com/msgpath/msgpath/verdict"

// publishedSource is where the figures of this file come from.
const publishedSource = "The published figures are the phase 1 message-path baseline of a Nim relay, from " +
	"github.com/logos-messaging/logos-delivery at commit 2a4da679f2 (harness cf8502eb49). They were measured on an " +
	"Apple M4 with macOS 26.5 and Nim 2.2.4 (refc): 1,000 messages after 100 of warm-up, seed 42, payloads of 10, 50 " +
	"and 150 kB in shares of 25, 50 and 25 %. Its two micro runs differ by 4.03 % in msg/s."

// publishedFigures are in base units, with totals of 1,000 messages converted to one.
var publishedFigures = []struct {
	metric                string
	micro1, micro2, macro float64
}{
	{"decodes/msg", 2, 2, 6},
	{"hashes/msg", 2, 2, 5},
	{"decoded bytes/msg", 130.11e3, 130.11e3, 390.33e3},
	{"hashed bytes/msg", 130e3, 130e3, 325e3},
	{verdict.Rate, 1206.9, 1257.6, 229.0},
	{verdict.MessageTime + " p50", 641375e-9, 619167e-9, 3510750e-9},
	{verdict.MessageTime + " p99", 1925042e-9, 1810625e-9, 10701375e-9},
	{verdict.LiveHeap, 1.54e6, 1.51e6, 141.58e6},
	{verdict.Collections, 7, 8, 10},
}

// publishedBreakdown is how the source attributes its counts to nodes and steps.
var publishedBreakdown = []struct {
	series              verdict.Series
	role, metric, steps string
}{
	{microBaseline, verdict.RoleAll, "decodes/msg", "2: validator, topic handler"},
	{microBaseline, verdict.RoleAll, "hashes/msg", "2: archive, store sync"},
	{macroBaseline, verdict.RolePublisher, "decodes/msg", "1: send observer"},
	{macroBaseline, verdict.RolePublisher, "hashes/msg", "2: publish, send observer"},
	{macroBaseline, verdict.RoleReceiver, "decodes/msg", "4: receive observer, validator, validated observer, topic handler"},
	{macroBaseline, verdict.RoleReceiver, "hashes/msg", "3: validated observer, archive, store sync"},
}
