package rule

import (
	"testing"

	"github.com/msgpath/msgpath/internal/judge/event"
)

func TestSteadyCount(t *testing.T) {
	steady := func(kind event.Kind, count, bytes float64) float64 {
		return SteadyCount(kind, Amount{Count: count, Bytes: bytes}, 100, 1000)
	}
	numbers{
		"ten chunks of each message": {steady(event.Hash, 1000, 1e5), 100},
		"batches of ten":             {steady(event.Hash, 10, 1e5), 100},
		"each message twice":         {steady(event.Hash, 200, 2e5), 200},
		"ten signatures":             {steady(event.Sign, 1000, 1e5), 1000},
	}.check(t)
}

func TestInferSize(t *testing.T) {
	type events = map[event.Kind]float64
	table[MessageSize]{
		"an encoding and its payload": {InferSize(events{event.Encode: 2900, event.Hash: 1000}), MessageSize{Bytes: 1000, Largest: 2900}},
		"a header":                    {InferSize(events{event.Encode: 3100, event.Hash: 1000}), MessageSize{Bytes: 3100, Largest: 3100}},
		"a larger copy":               {InferSize(events{event.Copy: 3900, event.Hash: 1000}), MessageSize{Bytes: 1000, Largest: 1000}},
		"a far larger copy":           {InferSize(events{event.Copy: 4100, event.Hash: 1000}), MessageSize{Bytes: 4100, From: SizeFromCopies, Largest: 4100}},
	}.check(t)
}

func TestDeclared(t *testing.T) {
	inferred := MessageSize{Bytes: 1000, Largest: 1000}
	table[MessageSize]{
		"too small for a message": {inferred.Declared(63), inferred},
		"a message":               {inferred.Declared(64), MessageSize{Bytes: 64, From: SizeDeclared, Largest: 1000}},
	}.check(t)
}

func TestAccumulatesMessages(t *testing.T) {
	accumulates := func(count, bytes, messages float64) bool {
		return AccumulatesMessages(Amount{Count: count, Bytes: bytes}, messages, 1000, false)
	}
	inLibrary := func(count, bytes float64) bool {
		return AccumulatesMessages(Amount{Count: count, Bytes: bytes}, 200, 300, true)
	}
	table[bool]{
		"as append grows":      {accumulates(31, 1e6, 1000), true},
		"more steps than that": {accumulates(33, 1e6, 1000), false},
		"one for each message": {accumulates(10, 1e6, 10), false},
		"small steps":          {accumulates(3, 6000, 1000), false},
		"larger steps":         {accumulates(3, 6100, 1000), true},
		"a library's index":    {inLibrary(40, 15e3), true},
		"a library's batches":  {inLibrary(80, 120e3), false},
		"all but one message":  {inLibrary(199, 15e3), false},
	}.check(t)
}

func TestIsWholeRate(t *testing.T) {
	table[bool]{
		"messages in flight": {IsWholeRate(2.044), true},
		"more than those":    {IsWholeRate(1.954), false},
		"none":               {IsWholeRate(0.01), false},
	}.check(t)
}

func TestSteadyRate(t *testing.T) {
	numbers{
		"whole":                     {SteadyRate(3.02, true), 3},
		"varying":                   {SteadyRate(3.4, false), 1},
		"varying, of reused memory": {SteadyRate(3.4, true), 0},
		"occasional":                {SteadyRate(0.75, false), 0},
		"on the ramp":               {SteadyRate(0.85, false), 0.5},
	}.check(t)
}

func TestSteadyGrowth(t *testing.T) {
	numbers{
		"in one step":      {SteadyGrowth(Amount{Count: 149, Steady: 100}, 100, false), 100},
		"in several":       {SteadyGrowth(Amount{Count: 150, Steady: 100}, 100, false), 150},
		"in many":          {SteadyGrowth(Amount{Count: 900, Steady: 900}, 100, false), 200},
		"many, but pooled": {SteadyGrowth(Amount{Count: 900, Steady: 900}, 100, true), 100},
	}.check(t)
}
