package trace

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/perf/benchmath"

	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/verdict"
)

// TestCodecs: each way to use each covered library is one event with all its bytes.
func TestCodecs(t *testing.T) {
	testutil.Slow(t)
	r := traceBenchmarks(t, buildBenchmark(t, "libraries", "./codecs"), "N=20")
	events := map[string][]string{"EncodeDecode": {"encode", "decode"}, "CompressDecompress": {"compress", "decompress"}, "Hash": {"hash"}}
	for _, s := range r.Series() {
		kind, _, _ := strings.Cut(s.Path, "/")
		for _, event := range events[kind] {
			count, bytes := 0.0, 0.0
			for _, f := range r.Facts {
				if f.Series == s && f.Event == event {
					count, bytes = count+f.Count, bytes+f.Bytes
				}
			}
			if math.Abs(count-1) > 1e-9 || bytes < 3000 || bytes > 4100 {
				t.Errorf("%s: %v events %s of %v bytes, want 1 of 3 to 4 kB", s.Path, count, event, bytes)
			}
		}
	}
	if len(r.Runs) < 25 || slices.ContainsFunc(r.Limitations, func(text string) bool { return strings.Contains(text, "version") }) {
		t.Errorf("%d benchmarks ran, with these limitations: %q", len(r.Runs), r.Limitations)
	}
}

// TestStability traces unchanged gRPC and gossipsub benchmarks MSGPATH_TRACE_REPEATS times. Each
// trace must pass against the first and against the one before it, and added work must not.
func TestStability(t *testing.T) {
	testutil.Slow(t)
	repeats, err := strconv.Atoi(cmp.Or(os.Getenv("MSGPATH_TRACE_REPEATS"), "3"))
	if err != nil {
		t.Fatal(err)
	}
	for pkg, extras := range map[string][]string{"grpc": {"copy", "gzip"}, "gossip": {"copy"}} {
		program := buildBenchmark(t, "libraries", "./"+pkg)
		for _, size := range []string{"BYTES=200", "BYTES=13300"} {
			t.Run(pkg+"/"+size, func(t *testing.T) {
				first := traceBenchmarks(t, program, size, "N=200")
				previous := first
				for range repeats {
					next := traceBenchmarks(t, program, size, "N=200")
					checkVerdicts(t, first, next, verdict.ExitOK)
					checkVerdicts(t, previous, next, verdict.ExitOK)
					previous = next
				}
				checkVerdicts(t, first, traceBenchmarks(t, program, "BYTES=50000", "N=100"), verdict.ExitOK)
				for _, extra := range extras {
					checkVerdicts(t, first, traceBenchmarks(t, program, size, "N=200", "EXTRA="+extra), verdict.ExitFailed)
				}
			})
		}
	}
}

var cpuPerOp = regexp.MustCompile(`([\d.]+) cpu-ns/op`)

// BenchmarkOverhead measures the CPU time that tracing adds to a gossipsub message. Each
// iteration runs an ordinary and a traced build, in alternating order.
func BenchmarkOverhead(b *testing.B) {
	programs := []string{filepath.Join(b.TempDir(), "plain.test"), buildBenchmark(b, "libraries", "./gossip")}
	if out, err := exec.Command("go", "test", "-C", "testdata/libraries", "-c", "-vet=off", "-o", programs[0], "./gossip").CombinedOutput(); err != nil {
		b.Fatalf("%v: %s", err, out)
	}
	for _, size := range []int{13300, 200} {
		b.Run(fmt.Sprint("bytes=", size), func(b *testing.B) {
			var ratios, plain []float64
			for i := 0; b.Loop(); i++ {
				var cpu [2]float64
				for _, side := range []int{i % 2, 1 - i%2} {
					run := exec.Command(programs[side], "-test.run=NONE", "-test.bench=OneByOne", "-test.benchtime=1000x")
					run.Env = append(os.Environ(), fmt.Sprint("BYTES=", size), "MSGPATH_TRACE="+b.TempDir())
					out, err := run.CombinedOutput()
					m := cpuPerOp.FindSubmatch(out)
					if err != nil || m == nil {
						b.Fatalf("%v: %s", err, out)
					}
					if cpu[side], err = strconv.ParseFloat(string(m[1]), 64); err != nil {
						b.Fatal(err)
					}
				}
				ratios, plain = append(ratios, 100*(cpu[1]/cpu[0]-1)), append(plain, cpu[0])
			}
			summary := benchmath.AssumeNothing.Summary(benchmath.NewSample(ratios, &benchmath.DefaultThresholds), 0.95)
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(verdict.Median(plain)/1000, "plain-cpu-µs/msg")
			b.ReportMetric(summary.Center, "overhead-%")
			b.ReportMetric(summary.Lo, "low-%")
			b.ReportMetric(summary.Hi, "high-%")
		})
	}
}
