package evidence_test

import (
	"errors"
	"testing"

	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/evidence"
)

func TestRequireRefusesInvalidRuns(t *testing.T) {
	const publisher, receiver = "BenchmarkMacro/role=publisher 9 2 decodes/op\n", "BenchmarkMacro/role=receiver 9 4 decodes/op\n"
	for text, want := range map[string]error{
		publisher + receiver:                         nil,
		publisher:                                    evidence.ErrInvalid,
		"BenchmarkNote 9 0 copies/op\n":              nil,
		"BenchmarkNote 9 0 copies/op 0 decodes/op\n": evidence.ErrInvalid,
		"BenchmarkNote 9 1 copies/op\nBenchmarkNote 9 0 copies/op\n": evidence.ErrInvalid,
	} {
		if err := evidence.Require(must(verdict.Read([]byte(text)))); !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v", text, err, want)
		}
	}
}
