package rule

import "testing"

// once is one event of 100 bytes in the run with b.N = 1.
var once = Amount{Count: 1, Bytes: 100}

func TestDoesNotGrow(t *testing.T) {
	table[bool]{
		"set-up that varies":       {DoesNotGrow(once, Amount{Count: 11, Bytes: 1000}, 200), true},
		"more events":              {DoesNotGrow(once, Amount{Count: 12, Bytes: 100}, 200), false},
		"a stream that stays open": {DoesNotGrow(once, Amount{Count: 1, Bytes: 1001}, 200), false},
		"a short run":              {DoesNotGrow(once, Amount{Count: 1, Bytes: 400}, 10), true},
		"a stream in a short run":  {DoesNotGrow(once, Amount{Count: 1, Bytes: 401}, 10), false},
	}.check(t)
}

func TestGrows(t *testing.T) {
	table[bool]{
		"slowly":           {Grows(once, Amount{Count: 25, Bytes: 2500}, 100), false},
		"in events":        {Grows(once, Amount{Count: 26}, 100), true},
		"in bytes":         {Grows(once, Amount{Count: 1, Bytes: 2501}, 100), true},
		"not in the probe": {Grows(Amount{}, Amount{Count: 100}, 100), false},
	}.check(t)
}

func TestWarmUpEvents(t *testing.T) {
	numbers{
		"a warm-up":     {WarmUpEvents(Amount{Count: 7}, Amount{Count: 106}, 100), 6},
		"noise":         {WarmUpEvents(Amount{Count: 6}, Amount{Count: 105}, 100), 0},
		"one event":     {WarmUpEvents(Amount{Count: 2}, Amount{Count: 11}, 10), 0},
		"nothing grows": {WarmUpEvents(Amount{Count: 50}, Amount{Count: 50}, 100), 0},
	}.check(t)
}

func TestEndOfStartUp(t *testing.T) {
	table[int]{
		"a quarter":    {EndOfStartUp(100), 25},
		"two messages": {EndOfStartUp(2), 1},
	}.check(t)
}

func TestEndOfWorkerSetUp(t *testing.T) {
	table[uint64]{"three quarters": {EndOfWorkerSetUp(100), 75}}.check(t)
}

func TestMayRunPerMessage(t *testing.T) {
	table[bool]{
		"nine times": {MayRunPerMessage(9), false},
		"ten times":  {MayRunPerMessage(10), true},
	}.check(t)
}

func TestRunEquallyOften(t *testing.T) {
	table[bool]{
		"messages in flight": {RunEquallyOften(1000, 1022), true},
		"more than those":    {RunEquallyOften(1000, 1023), false},
	}.check(t)
}

func TestCarriesMessages(t *testing.T) {
	table[bool]{
		"headers":  {CarriesMessages(29, 100), false},
		"payloads": {CarriesMessages(31, 100), true},
	}.check(t)
}

func TestIsOccasional(t *testing.T) {
	table[bool]{
		"nine times":           {IsOccasional(9, 1000), true},
		"ten times":            {IsOccasional(10, 1000), false},
		"every tenth of a few": {IsOccasional(5, 50), false},
	}.check(t)
}

func TestWholeEvents(t *testing.T) {
	numbers{
		"messages in flight": {WholeEvents(2.059, 100), 2},
		"more than those":    {WholeEvents(2.061, 100), 2.06},
		"a long run":         {WholeEvents(1.0095, 1e6), 1},
		"over 1 % in it":     {WholeEvents(1.0105, 1e6), 1.01},
	}.check(t)
}

func TestRecurs(t *testing.T) {
	table[bool]{
		"now and then": {Recurs(0.09), false},
		"more often":   {Recurs(0.11), true},
	}.check(t)
}
