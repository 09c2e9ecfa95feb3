package check

import "testing"

func TestPattern(t *testing.T) {
	for _, tt := range []struct {
		text, within string // of BenchmarkDecode
		selects      bool   // BenchmarkDecode/big_one
	}{
		{"", "^BenchmarkDecode$", true},
		{"Dec", "^BenchmarkDecode$", true},
		{"^Dec", "", false},
		{"(En|De)code", "^BenchmarkDecode$", true},
		{"Decode/small", "^BenchmarkDecode$/small", false},
		{"/big one", "^BenchmarkDecode$/big_one", true},
		{"Decode/big/deeper", "^BenchmarkDecode$/big/deeper", false},
		{"Encode/big|Decode/small|code/[/|]", "^BenchmarkDecode$/small|^BenchmarkDecode$/[/|]", false},
		{`Decode\|x`, "", false},
	} {
		p, err := parsePattern(tt.text)
		if err != nil {
			t.Fatal(err)
		}
		if within, selects := p.within("BenchmarkDecode"), p.selects("BenchmarkDecode/big_one"); within != tt.within || selects != tt.selects {
			t.Errorf("%q: got %q and %v, want %q and %v", tt.text, within, selects, tt.within, tt.selects)
		}
	}
	if got, want := exactly("BenchmarkA/size=1.5(x)"), `^BenchmarkA$/^size=1\.5\(x\)$`; got != want {
		t.Errorf("exactly: got %s, want %s", got, want)
	}
}

func TestSlowestSubBenchmarkChoosesTheIterations(t *testing.T) {
	for printed, want := range map[string]int{
		"BenchmarkA-2 \t 20\t 50 ns/op\nPASS\n":                                         1000,
		"BenchmarkA/x-2 \t 20\t 5000000 ns/op\nBenchmarkA/y-2 \t 20\t 50 ns/op\nPASS\n": 200,
		"BenchmarkA-2 \t 20\t 2000000000 ns/op\nPASS\n":                                 probeIterations,
		"PASS\n": 1000,
	} {
		allowed := append(lengthsFor(iterationTimes([]byte(printed))), length{iterations: probeIterations})
		if got := allowed[0].iterations; got != want {
			t.Errorf("%q: %d iterations, want %d", printed, got, want)
		}
	}
}
