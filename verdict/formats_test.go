package verdict

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"reflect"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/msgpath/msgpath/internal/testutil"
)

func TestEveryFormatInEveryEncoding(t *testing.T) {
	for _, name := range []string{
		"schema2.json", "schema3.json", "bench.csv", "bench.txt", "foreign.txt", "light.lock", "relay.trace",
		"../../docs/benchmarks/inbox-sqlite.json",
	} {
		want := readTestdata(t, name)
		windows := []byte("\ufeff" + replace(string(must(os.ReadFile("testdata/"+name))), "\n", " \r\n"))
		for _, data := range [][]byte{windows, must(unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM).NewEncoder().Bytes(windows))} {
			if got, err := Read(data); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%s beginning %q: another record, or %v", name, data[:3], err)
			}
		}
	}
}

func TestFirstLogLineDoesNotDecideTheFormat(t *testing.T) {
	want, text := readTestdata(t, "foreign.txt"), string(must(os.ReadFile("testdata/foreign.txt")))
	for _, first := range []string{"# example.org/relay", `{"kind":"dial"}`, "##[group]Run go test", "[INFO] ready", sheetHeader} {
		if got, err := Read([]byte(first + "\n" + text)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v", first, got, err)
		}
	}
}

// Byte counts are compared only between records with the same "workload" setting. For a file of schema 2, Read must
// therefore build that setting exactly as package bench does.
func TestWorkloadOfSchema2(t *testing.T) {
	r := must(Read([]byte(replace(string(must(os.ReadFile("testdata/schema2.json"))), `"messages": 100`, `"messages": 10`))))
	if got := r.Settings["workload"]; got != "seed 42, profile 10/50/150kB@25/50/25, 10 messages, hash blake3, archive sqlite::memory:" {
		t.Errorf("got %q", got)
	}
}

func TestTruncatedLock(t *testing.T) {
	if _, err := Read([]byte(lockHeader + "macro zerocopy B relay.handler decode 1.000 65")); err == nil || !strings.Contains(err.Error(), "line 2") {
		t.Errorf("got %v", err)
	}
}

// BenchmarkFormats writes and reads each format. Time per row should not grow with the rows.
func BenchmarkFormats(b *testing.B) {
	testutil.Slow(b)
	for name, write := range map[string]func(io.Writer, Record) error{"csv": WriteCSV, "bench": WriteBench, "lock": WriteLock, "json": WriteJSON} {
		for _, rows := range []int{2000, 20000} {
			var text bytes.Buffer
			for i := range rows {
				fmt.Fprintf(&text, "BenchmarkCase%d/path=p/role=all 10 0.1 time/msg 2 decodes/msg\n", i)
			}
			r := must(Read(text.Bytes()))
			b.Run(fmt.Sprintf("%s/rows=%d", name, rows), func(b *testing.B) {
				for b.Loop() {
					must(Read([]byte(render(b, write, r))))
				}
				b.ReportMetric(float64(b.Elapsed())/float64(b.N*rows), "ns/row")
			})
		}
	}
}
