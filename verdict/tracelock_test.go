package verdict

import (
	"maps"
	"slices"
	"testing"
)

// readTexts reads files with these contents as one record.
func readTexts(t *testing.T, texts ...string) Record {
	t.Helper()
	files := make(map[string]string)
	for i, text := range texts {
		files[string(rune('a'+i))] = text
	}
	r, err := ReadFilesFunc(func(name string) ([]byte, error) { return []byte(files[name]), nil }, slices.Sorted(maps.Keys(files))...)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// traceLock returns the lock of a program that decodes each message once.
func traceLock(scenario, unit string) string {
	return lockHeader + traceLockHeader + traceRunPrefix + scenario + " messages " + unit + " 500 0.00 decode\n" +
		scenario + " messages - main.handle decode 1.000 500.000 1.000\n"
}

func TestLocksOfAllUnitsAreJoined(t *testing.T) {
	a, b, c := traceLock("a", UnitIteration), traceLock("b", UnitCall), traceLock("c", UnitEstimate)
	if r := readTexts(t, a, b, c); len(r.Runs) != 3 || len(r.Facts) != 3 {
		t.Errorf("want three runs with a fact each:\n%s", render(t, WriteLock, r))
	}
}

func TestOnlyASingleIdleTestBinaryIsLeftOut(t *testing.T) {
	json := func(program string, runs ...Run) string {
		return render(t, WriteJSON, Record{Kind: Kind, SchemaVersion: SchemaVersion, Settings: map[string]string{"program": program}, Runs: runs})
	}
	run := func(scenario, unit string, messages int) Run {
		return Run{Series: Series{scenario, Messages}, Number: 1, Traced: true, Unit: unit, Messages: messages}
	}
	benchmark := json("a.test", run("a", UnitIteration, 100))
	for other, want := range map[string]int{
		json("b.test", run("b", UnitEstimate, 0)):                          1,
		json("b", run("b", UnitEstimate, 0)):                               2,
		json("b.test", run("b", UnitEstimate, 0), run("c", UnitCall, 100)): 3,
	} {
		if r := readTexts(t, benchmark, other); len(r.Runs) != want {
			t.Errorf("%d runs, want %d, with %s", len(r.Runs), want, other)
		}
	}
}
