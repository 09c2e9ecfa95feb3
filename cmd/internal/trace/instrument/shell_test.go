package instrument

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/internal/trace/shell"
)

// Tracing gives a small function a shell: a wrapper that keeps it inlinable. If tracing instead prevents its inlining,
// the function is exempt from the steady count of allocations. A function that is never inlined gets neither.
func TestShellOrExemption(t *testing.T) {
	const (
		hasShell = "a shell"
		isExempt = "the exemption"
		neither  = "neither"
	)
	marshalWire := func(statements string) string {
		return "func (a *Ack) MarshalWire() []byte { " + statements + "; return make([]byte, 24) }"
	}
	for name, test := range map[string]struct{ method, want string }{
		"small":                  {marshalWire(""), hasShell},
		"counted by name":        {"func (a *Ack) Marshal() ([]byte, error) { return make([]byte, 24), nil }", hasShell},
		"must count its panics":  {"func (c Codec) Unmarshal(b []byte) (*Ack, error) { return &Ack{b[0]}, nil }", isExempt},
		"returns only an error":  {"func (a *Ack) Unmarshal(b []byte) error { return nil }", neither},
		"a function literal":     {marshalWire("a.each(func() {})"), isExempt},
		"a defer in the literal": {marshalWire("a.each(func() { defer a.done() })"), isExempt},
		"a defer behind it":      {marshalWire("a.each(func() {}); defer a.done()"), neither},
		"a mock":                 {marshalWire("a.Called()"), isExempt},
		"a fake with a field":    {marshalWire("a.Called = true"), hasShell},
		"asks for its caller":    {marshalWire("runtime.Caller(1)"), isExempt},
		"a directive":            {"//go:norace\n" + marshalWire(""), isExempt},
		"never inlined":          {"//go:noinline\n" + marshalWire(""), neither},
		"large":                  {marshalWire(strings.Repeat("a.step(); ", 30)), neither},
	} {
		u := unit{pkg: "example.org/wire", linkerPath: "example.org/wire", isOwn: true}
		u.texts = map[string][]byte{"wire.go": []byte("package wire\n" + test.method)}
		r := instrumented(t, u, Config{})
		var got []string
		if strings.Contains(string(r.changedFiles()["wire.go"]), shell.BodyPrefix) {
			got = append(got, hasShell)
		}
		if slices.ContainsFunc(r.notes, func(note string) bool { return strings.HasPrefix(note, "inlinable\t") }) {
			got = append(got, isExempt)
		}
		if got := cmp.Or(strings.Join(got, " and "), neither); got != test.want {
			t.Errorf("%s: got %s, want %s", name, got, test.want)
		}
	}
}
