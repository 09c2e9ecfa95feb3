package verdict

import (
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/internal/testutil/golden"
)

// TestLedger compares the text reports of traces with golden files. relay.trace is synthetic and has each kind of
// finding. macro.trace is what "msgpath bench macro --path baseline --hash waku-sha256" wrote after "msgpath trace go
// build", with its list of modules shortened.
func TestLedger(t *testing.T) {
	ledger := func(all bool, names ...string) []byte {
		var traces []Record
		for _, name := range names {
			traces = append(traces, readTestdata(t, name+".trace"))
		}
		return []byte(render(t, func(w io.Writer, _ Record) error { return WriteLedger(w, names, traces, all) }, Record{}))
	}
	golden.Equal(t, "testdata/relay-ledger.txt", ledger(false, "relay"))
	golden.Equal(t, "testdata/relay-chains.txt", ledger(true, "relay"))
	golden.Equal(t, "testdata/macro-ledger.txt", ledger(false, "macro"))
	golden.Equal(t, "testdata/two-ledger.txt", ledger(false, "relay", "macro"))
}

// traceOf returns a trace of format 1 with the given lines between its header and its last line.
func traceOf(lines ...string) []byte {
	head := []string{"msgpath trace 1", "program\trelay", "build\tpath\texample.org/relay", "build\tmod\texample.org/relay\t(devel)\t", "min\t1000"}
	return []byte(strings.Join(slices.Concat(head, lines, []string{"lost\t0", ""}), "\n"))
}

// tracedSite returns a trace's "site" line for count events of 1 kB. They occur at main.go:line, called
// from main.go:outer.
func tracedSite(id, event, count, line, outer string) string {
	return strings.Join([]string{
		"site", id, event, count, count + "000", count, "x.Do /mod/x/x.go:1",
		"main.work /src/relay/main.go:" + line, "main.main /src/relay/main.go:" + outer,
	}, "\t")
}

// A program handles 200 messages from one caller and 300,000 from another. Read must report one run with the exact sum,
// although the "buffers" lines (count, bytes, site:events...) are only estimates from sampling.
func TestTracedMessages(t *testing.T) {
	r, err := Read(traceOf(
		tracedSite("1", "decode x", "200", "7", "20"), tracedSite("2", "hash x", "200", "8", "20"), tracedSite("3", "copy x", "200", "9", "20"),
		tracedSite("4", "decode x", "300000", "7", "30"), tracedSite("5", "hash x", "300000", "8", "30"), tracedSite("6", "copy x", "300000", "9", "30"),
		"buffers\t200\t200000\t1:1\t2:1", "buffers\t288832\t288832000\t4:1\t5:1", // the messages
		// The same messages in another form, of half the size:
		"buffers\t200\t100000\t3:1", "buffers\t304000\t152000000\t6:1",
		"again\t4\t5\t288832\t288832000\t288832",
	))
	if err != nil {
		t.Fatal(err)
	}
	if len(r.Runs) != 1 || r.Runs[0].Messages != 300_200 {
		t.Errorf("want one run with 300200 messages: %+v", r.Runs)
	}
	for _, f := range r.Facts {
		if f.Count != 1 {
			t.Errorf("want each event once for each message: %+v", f)
		}
	}
	if len(r.Facts) != 3 || len(r.Findings) != 1 || r.Findings[0].Count < 0.99 || r.Findings[0].Count > 1 {
		t.Errorf("want three facts, and a finding for nearly all messages: %+v, %+v", r.Facts, r.Findings)
	}
}

// In trace format 1, the number of messages is inferred from the buffers seen. A frame and the message inside it are
// two buffers at the same source lines, and must count as one message. In "heartbeat", sampling missed a buffer that is
// decoded many times. Those decodes must not count as more messages.
func TestTracedFrameAndItsMessageCountAsOne(t *testing.T) {
	for name, c := range map[string]struct {
		lines    []string
		messages int
		decodes  float64 // for each message
	}{
		"frame and message": {[]string{
			tracedSite("1", "decode x", "300", "7", "20"), tracedSite("2", "hash x", "300", "8", "20"),
			tracedSite("3", "decode x", "300", "7", "21"), tracedSite("4", "hash x", "300", "8", "21"),
			"buffers\t300\t330000\t1:1\t2:1", "buffers\t300\t300000\t3:1\t4:1",
		}, 300, 2},
		"few messages, and one at work at the end": {[]string{
			tracedSite("1", "decode x", "41", "7", "20"), tracedSite("2", "hash x", "40", "8", "20"),
			"buffers\t41\t41000\t1:1", "buffers\t40\t40000\t2:1",
		}, 41, 1},
		"heartbeat": {[]string{
			tracedSite("1", "decode x", "120000", "7", "20"), "buffers\t20004\t20004000\t1:1",
		}, 20_004, 6},
	} {
		r, err := Read(traceOf(c.lines...))
		if err != nil {
			t.Fatal(err)
		}
		decodes := 0.0
		for _, f := range r.Facts {
			if f.Event == "decode" {
				decodes += f.Count
			}
		}
		if len(r.Runs) != 1 || r.Runs[0].Messages != c.messages || decodes != c.decodes {
			t.Errorf("%s: %+v with %v decodes each, want %d messages with %v", name, r.Runs, decodes, c.messages, c.decodes)
		}
	}
}

func TestReadTraceErrors(t *testing.T) {
	whole := string(must(os.ReadFile("testdata/relay.trace")))
	change := func(old, by string) string {
		if !strings.Contains(whole, old) {
			t.Fatalf("the trace has no %q", old)
		}
		return strings.Replace(whole, old, by, 1)
	}
	for _, test := range []struct{ text, want string }{
		{
			change("msgpath trace 1", "msgpath trace 5"),
			`line 1: "msgpath trace 5" is a trace of another version, and this msgpath reads 1 to 4`,
		},
		{change("msgpath trace 1\n", "\ufeffmsgpath trace 2\r\n"), "was converted as text"},
		{whole[:strings.Index(whole, "\nbuffers")+12], "the file ends"},
		{whole[:strings.Index(whole, "buffers")], "a whole trace ends with the line \"lost\""},
		{whole[:len(whole)-1], "the file ends"},
		{change("cpu\t", "cpu\t-"), "cpu: want a number"},
		{change("site\t3\tdecode", "site\t3\tthink"), `the event is "think", want one of decode, hash,`},
		{change("site\t5\t", "site\t3\t"), `"3" is there twice`},
		{change("again\t3\t", "again\t99\t"), `again: there is no site "99"`},
		{change("\t3:1", "\t3"), "buffers: want a number"},
		{change("again\t3", "again\n3"), `"again" with 1 fields is no line of a trace`},
		{change("validate.go:86", "validate.go"), "want a function and its source line"},
		{change("program\trelay\n", ""), "the name of the program is missing"},
	} {
		_, err := Read([]byte(test.text))
		if err == nil || !strings.Contains(err.Error(), test.want) || !strings.HasPrefix(err.Error(), "line ") {
			t.Errorf("got %v, want a line and %q", err, test.want)
		}
	}
}
