package check

import (
	"strings"
	"testing"

	"github.com/msgpath/msgpath/verdict"
)

func TestAdviceToDeclareTheSize(t *testing.T) {
	declared := func(m measurement) measurement {
		m.traces[0].Runs[0].SizeFrom = verdict.SizeDeclared
		return m
	}
	halfChunks := func() measurement { return traceOf(codec, tracedRow{name: "Handle", copies: 16, bytes: 2100}) }
	for name, tt := range map[string]struct {
		before, after measurement
		advises       bool
	}{
		"more copies":        {copying(8), halfChunks(), true},
		"of more bytes":      {copying(8), copying(16), false},
		"of a declared size": {declared(copying(8)), declared(halfChunks()), false},
		"fewer copies":       {copying(16), copying(8), false},
		"another event":      {encoding(), encoding("json.Marshal"), false},
	} {
		if _, text := judgeAndPrint(t, observed(unedited(tt.before, tt.after))); strings.Contains(text, "b.SetBytes") != tt.advises {
			t.Errorf("%s: got %s", name, text)
		}
	}
}
