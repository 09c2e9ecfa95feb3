package diff

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/verdict"
)

// trace returns the trace of a relay that stores numStored of its messages. Its validator decodes each message once,
// and its handler decodes it the given number of times, through the same function. The last two messages never reach
// the handler.
func trace(t *testing.T, messages, decodes, numStored int) verdict.Record {
	t.Helper()
	var text strings.Builder
	text.WriteString("msgpath trace 1\nprogram\trelay\nbuild\tmod\texample.org/relay\t(devel)\nstart\t1766428000000000000\n")
	for i, site := range []struct {
		event, callers string
		count          int
	}{
		{"decode proto", "decode:5 validate:10", messages},
		{"decode proto", "decode:5 handle:11", decodes * (messages - 2)},
		{"encode proto", "store:12", numStored},
	} {
		fmt.Fprintf(&text, "site\t%d\t%s\t%d\t%d\t1000\tgoogle.golang.org/protobuf/proto.Do /mod/proto.go:55", i, site.event, site.count, 2000*site.count)
		for _, caller := range strings.Fields(site.callers) {
			name, line, _ := strings.Cut(caller, ":")
			fmt.Fprintf(&text, "\texample.org/relay.%s /src/relay/relay.go:%s", name, line)
		}
		text.WriteString("\n")
	}
	handled := fmt.Sprintf("\t1:%d", decodes)
	if decodes == 0 {
		handled = ""
	}
	fmt.Fprintf(&text, "buffers\t%d\t%d\t0:1%s\t2:1\nbuffers\t%d\t%d\t0:1%s\nbuffers\t2\t4000\t0:1\nlost\t0\n",
		numStored, 2000*numStored, handled, messages-2-numStored, 2000*(messages-2-numStored), handled)
	r, err := verdict.Read([]byte(text.String()))
	if err != nil {
		t.Fatalf("%v\n%s", err, &text)
	}
	return r
}

// Traces of the same program, and their locks, must compare as equal whatever the number of messages.
// One more decode per message must fail.
func TestTraces(t *testing.T) {
	lock := func(traces ...verdict.Record) verdict.Record {
		var all verdict.Record
		for _, r := range traces {
			all.Append(r)
		}
		var text bytes.Buffer
		if err := verdict.WriteLock(&text, all); err != nil {
			t.Fatal(err)
		}
		locked, err := verdict.Read(text.Bytes())
		if err != nil {
			t.Fatal(err)
		}
		return locked
	}
	once, many, few, worse := trace(t, 500, 0, 160), trace(t, 2000, 1, 700), trace(t, 100, 1, 30), trace(t, 100, 2, 30)
	for name, test := range map[string]struct {
		before, after verdict.Record
		exit          int
		says          string
	}{
		"fewer messages": {many, few, verdict.ExitOK, "SAME: all "},
		"more messages":  {few, many, verdict.ExitOK, "SAME: all "},
		"lock":           {lock(many, few), few, verdict.ExitOK, "SAME: all "},
		"worse":          {many, worse, verdict.ExitFailed, "WORSE: relay.go:11 decodes every message once more, on messages (relay)"},
		"better":         {worse, many, verdict.ExitOK, "BETTER: relay.go:11 decodes every message once less, on messages (relay)"},
		"worse lock":     {lock(many), worse, verdict.ExitFailed, "decodes every message once more, on messages (relay)"},
		"second decode":  {once, many, verdict.ExitFailed, "WORSE: relay.go:11 decodes every message once more, on messages (relay) SAME: "},
		"one less":       {many, once, verdict.ExitOK, "BETTER: relay.go:11 decodes every message once less, on messages (relay) SAME: "},
		"lock of one":    {lock(once), many, verdict.ExitFailed, "WORSE: relay.decode (relay.go:10 and relay.go:11) decodes every message once more, on messages (relay) SAME: "},
		"lock of two":    {lock(many), once, verdict.ExitOK, "BETTER: the code decodes every message once less, on messages (relay) SAME: "},
		"two locks":      {lock(few), lock(many), verdict.ExitOK, "SAME: all "},
	} {
		var text strings.Builder
		result := Compare(test.before, test.after, Options{EveryChange: name == "lock"})
		if err := WriteText(&text, result); err != nil || result.Exit != test.exit || !strings.Contains(strings.Join(strings.Fields(text.String()), " "), test.says) {
			t.Errorf("%s: exit code %d, %v, want %d and %q:\n%s", name, result.Exit, err, test.exit, test.says, &text)
		}
	}
}
