package edits

import (
	"runtime"
	"strings"
	"testing"
)

// A mock finds its results by the name of the calling method, as those of testify do.
type mock struct{ results map[string][]byte }

func (m *mock) Called() []byte {
	pc, _, _, _ := runtime.Caller(1)
	name := runtime.FuncForPC(pc).Name()
	return m.results[name[strings.LastIndexByte(name, '.')+1:]]
}

func (m *mock) Marshal() ([]byte, error) { return m.Called(), nil }

func BenchmarkMock(b *testing.B) {
	m := &mock{map[string][]byte{"Marshal": wire}}
	for b.Loop() {
		if encoded, _ := m.Marshal(); encoded == nil {
			b.Fatal("the mock does not know its method")
		}
	}
}
