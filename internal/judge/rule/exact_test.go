package rule

import (
	"testing"

	"github.com/msgpath/msgpath/internal/judge/format"
)

func TestCountTolerance(t *testing.T) {
	numbers{
		"counters":        {CountTolerance(format.Bench), 0},
		"trace":           {CountTolerance(format.Trace3), 0.1},
		"lock of a trace": {CountTolerance(format.Trace2.Lock()), 0.1},
		"format 1":        {CountTolerance(format.Trace1), 0.25},
		"go test":         {CountTolerance(format.GoTest), 0.0005},
		"its lock":        {CountTolerance(format.GoTest.Lock()), 0.0005},
	}.check(t)
}

func TestRoundCount(t *testing.T) {
	numbers{
		"counters": {RoundCount(format.Bench, 1.137), 1.137},
		"trace":    {RoundCount(format.Trace3, 1.137), 1.15},
		"format 1": {RoundCount(format.Trace1, 1.137), 1.25},
	}.check(t)
}

func TestCountsDiffer(t *testing.T) {
	table[bool]{
		"one event in a million": {CountsDiffer(format.Bench, 1, 1.000001), true},
		"messages in flight":     {CountsDiffer(format.Trace3, 1, 0.91), false},
		"more than those":        {CountsDiffer(format.Trace3, 1, 0.89), true},
	}.check(t)
}

func TestExceeds(t *testing.T) {
	table[bool]{
		"at the bound":         {Exceeds(2, 0, 0), false},
		"error of a sum":       {Exceeds(2, 1.9e-9, 0), false},
		"more than that":       {Exceeds(2, 2.1e-9, 0), true},
		"within the tolerance": {Exceeds(2, 0.09, 0.1), false},
		"beyond it":            {Exceeds(2, 0.11, 0.1), true},
	}.check(t)
}

func TestIsBelowLimit(t *testing.T) {
	table[bool]{
		"error of a sum": {IsBelowLimit(2-1e-12, 2), false},
		"lower":          {IsBelowLimit(1.999, 2), true},
	}.check(t)
}

func TestRolesLackEvents(t *testing.T) {
	table[bool]{
		"rounding": {RolesLackEvents(0.0019), false},
		"more":     {RolesLackEvents(0.0021), true},
	}.check(t)
}

func TestSitesAddUp(t *testing.T) {
	table[bool]{
		"rounding":          {SitesAddUp(100.9, 100), true},
		"a site is missing": {SitesAddUp(98.9, 100), false},
		"rare events":       {SitesAddUp(0.0000006, 0.0000007), true},
		"no site at all":    {SitesAddUp(0, 0.0000001), false},
	}.check(t)
}

func TestSameMessages(t *testing.T) {
	table[bool]{
		"nearly":   {SameMessages(1000, 1009), true},
		"smaller":  {SameMessages(1000, 989), false},
		"no sizes": {SameMessages(0, 0), true},
	}.check(t)
}

func sides(before format.Format, messagesBefore int, after format.Format, messagesAfter int) Sides {
	return Sides{
		Before: Side{Format: before, Messages: messagesBefore},
		After:  Side{Format: after, Messages: messagesAfter},
	}
}

func (s Sides) ofTotals() Sides {
	s.Totals = true
	return s
}

func (s Sides) foreign() Sides {
	s.Foreign = true
	return s
}

func TestSidesCountTolerance(t *testing.T) {
	numbers{
		"exact":                  {sides(format.Bench, 100, format.Bench, 100).CountTolerance(), 0},
		"exact, but only totals": {sides(format.CSV, 100, format.Bench, 100).ofTotals().CountTolerance(), 0.9 / 1000},
		"the shorter CSV":        {sides(format.CSV, 5000, format.CSV, 9000).CountTolerance(), 0.9 / 5000},
		"a lock and a CSV":       {sides(format.Bench.Lock(), 0, format.CSV, 9000).CountTolerance(), 0.9 / 9000},
		"another implementation": {sides(format.CSV, 5000, format.CSV, 5000).foreign().CountTolerance(), 0.9 / 1000},
		"go test":                {sides(format.GoTest, 0, format.GoTest, 0).CountTolerance(), 0.9 / 1000},
		"its sites and a total":  {sides(format.GoTest, 0, format.GoTest, 0).ofTotals().CountTolerance(), 0.9 / 100},
		"traces":                 {sides(format.Trace1, 100, format.Trace1, 100).CountTolerance(), 0.25},
	}.check(t)
}

func TestAllowExactBytes(t *testing.T) {
	table[bool]{
		"a table and its lock": {sides(format.Sites.Lock(), 0, format.Sites, 100).AllowExactBytes(), true},
		"only totals":          {sides(format.Bench, 100, format.Bench, 100).ofTotals().AllowExactBytes(), false},
		"the lock of a CSV":    {sides(format.CSV.Lock(), 0, format.BenchText, 100).AllowExactBytes(), false},
		"traces":               {sides(format.Trace1, 100, format.Trace1, 100).AllowExactBytes(), false},
	}.check(t)
}

// A run is "off the mix" if its number of messages is no multiple of 100, so it may miss the intended mix of sizes.
func TestByteTolerance(t *testing.T) {
	const (
		bytes    = 10_000
		oneEvent = 0.9 / 1000
	)
	numbers{
		"a trace":                {sides(format.Trace1, 100, format.Trace1, 100).ByteTolerance(bytes, 40_000), 10_000},
		"go test":                {sides(format.GoTest.Lock(), 0, format.GoTest, 0).ByteTolerance(bytes, 0), 200},
		"two CSVs":               {sides(format.CSV, 100, format.CSV, 100).ByteTolerance(bytes, 0), oneEvent + 50 + 50},
		"another implementation": {sides(format.CSV, 100, format.CSV, 100).foreign().ByteTolerance(bytes, 0), oneEvent + 100 + 10},
		"a CSV and its lock":     {sides(format.CSV.Lock(), 0, format.CSV, 100).ByteTolerance(bytes, 0), oneEvent + 200 + 100 + 50},
		"a run off the mix":      {sides(format.Bench, 150, format.Bench, 200).ByteTolerance(bytes, 0), 200},
		"both off the mix alike": {sides(format.Bench, 150, format.Bench, 150).ByteTolerance(bytes, 0), 0},
	}.check(t)
}

func TestRareBytes(t *testing.T) {
	const eventSize = 1000
	between := func(f format.Format, before, after float64) float64 {
		return sides(f, 0, f, 0).RareBytes(before*eventSize, []float64{before}, []float64{after})
	}
	numbers{
		"the same count":    {between(format.GoTest, 0.0001, 0.0001), goTestRounding * eventSize},
		"another b.N":       {between(format.GoTest, 0.0001, 0.0003), (0.0002 + goTestRounding) * eventSize},
		"a count that rose": {between(format.GoTest, 0.001, 0.002), maxRareEventBytes},
		"a new event":       {between(format.GoTest, 0, 0.0001), 0},
		"a fixed number":    {between(format.CSV, 0.0001, 0.0003), 0},
	}.check(t)
}

func TestShiftOf(t *testing.T) {
	runs := func(values ...float64) []float64 { return values }
	table[Shift]{
		"within the tolerance":      {ShiftOf(runs(1, 1), runs(1.05, 0.95), 0.1), Shift{1, 1, 0}},
		"one run rose":              {ShiftOf(runs(1, 1), runs(1, 2), 0), Shift{1, 2, 1}},
		"all fell":                  {ShiftOf(runs(2, 2), runs(1, 1), 0), Shift{2, 1, 2}},
		"a rise beside a fall":      {ShiftOf(runs(2, 2), runs(1, 3), 0), Shift{2, 3, 1}},
		"by less than the range":    {ShiftOf(runs(10, 12), runs(13.9), 0), Shift{12, 12, 0}},
		"by the range":              {ShiftOf(runs(10, 12), runs(14), 0), Shift{12, 14, 1}},
		"a narrow range, under 1 %": {ShiftOf(runs(999, 1000), runs(1009.5), 0), Shift{1000, 1000, 0}},
		"a narrow range, over 1 %":  {ShiftOf(runs(999, 1000), runs(1010.5), 0), Shift{1000, 1010.5, 1}},
	}.check(t)
}
