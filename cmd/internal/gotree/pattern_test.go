package gotree

import "testing"

func TestPattern(t *testing.T) {
	for _, tt := range []struct {
		text, benchFlag string // benchFlag is the -bench value that runs BenchmarkDecode, limited to text
		selects         bool   // whether text selects BenchmarkDecode/big_one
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
		p, err := ParsePattern(tt.text)
		if err != nil {
			t.Fatal(err)
		}
		benchFlag := p.benchFlag([]string{"BenchmarkDecode"})
		selects := p.Selects("BenchmarkDecode/big_one")
		if benchFlag != tt.benchFlag || selects != tt.selects {
			t.Errorf("%q: got %q and %v, want %q and %v", tt.text, benchFlag, selects, tt.benchFlag, tt.selects)
		}
	}
	if got, want := Exactly("BenchmarkA/size=1.5(x)"), `^BenchmarkA$/^size=1\.5\(x\)$`; got != want {
		t.Errorf("Exactly: got %s, want %s", got, want)
	}
}

func TestPatternOfAllBenchmarks(t *testing.T) {
	for text, want := range map[string]string{"": ".", "Encode/big|Decode": "Encode/big|Decode", "/a b": "/a_b"} {
		p, err := ParsePattern(text)
		if got := p.benchFlag(nil); err != nil || got != want {
			t.Errorf("%q: got %q and %v, want %q", text, got, err, want)
		}
	}
}
