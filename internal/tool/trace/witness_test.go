package trace

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/verdict"
)

// TestWitness holds the counts of msgpath.lock to a trace of the same benchmark, which knows
// nothing of the counters. Both nodes are in one process, so their counts are one sum.
func TestWitness(t *testing.T) {
	if os.Getenv("MSGPATH_SLOW_TESTS") == "" {
		t.Skip("make witness and make check run this: it compiles everything once more")
	}
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	program := filepath.Join(dir, "msgpath")
	o := Options{Stdout: t.Output(), Stderr: t.Output()}
	if code, err := Go(t.Context(), []string{"build", "-C", root, "-tags", "msgpathcounters", "-o", program, "./cmd/msgpath"}, o); err != nil || code != 0 {
		t.Fatalf("go build: exit code %d, %v", code, err)
	}
	lock, err := verdict.ReadFiles(filepath.Join(root, "msgpath.lock"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"baseline", "envelope", "zerocopy"} {
		t.Run(path, func(t *testing.T) {
			counted, traced := witness(t.Context(), t, program, path)
			compareWitness(t, lock, counted, traced)
		})
	}
}

// witness runs the benchmark's macro on one path. It returns what the counters saw and what
// the trace saw. With BLAKE3, the message hash of a zerocopy node would reuse the digest of
// the gossip id, and no second pass over the payload would be there to see.
func witness(ctx context.Context, t *testing.T, program, path string) (counted, traced verdict.Record) {
	dir := t.TempDir()
	run := exec.CommandContext(ctx, program, "bench", "macro", "--path", path, "--runs", "1", "--messages", "200", "--warmup", "20",
		"--whole-runs", "--hash", "waku-sha256", "--out", dir, "--json", "-")
	run.Env = append(os.Environ(), "MSGPATH_TRACE="+dir)
	if out, err := run.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	counted, err := verdict.ReadFiles(filepath.Join(dir, "bench.json"))
	if err == nil {
		traced, err = verdict.ReadFiles(Traces(dir)...)
	}
	if err != nil {
		t.Fatal(err)
	}
	return counted, traced
}

// compareWitness compares the counts of a lock file with those of a trace, at each source
// line where the code counts.
func compareWitness(t *testing.T, lock, counted, traced verdict.Record) {
	type place struct{ event, lines string }
	want, sites, have := make(map[place]float64), make(map[place][]string), make(map[place]float64)
	series := counted.Series()[0]
	for _, f := range lock.Facts {
		if f.Series == series && f.Event != "copy" { // a copy is a part of its decode
			at := place{strings.TrimPrefix(f.Event, "id_"), strings.Join(counted.LinesAt(f.Place), " ")}
			want[at] += f.Count
			sites[at] = append(sites[at], f.Node+" "+f.Site)
		}
	}
	for _, chain := range traced.Chains {
		at := slices.IndexFunc(chain.Frames, func(frame string) bool {
			return slices.ContainsFunc(slices.Collect(maps.Keys(want)), func(p place) bool { return p.event == chain.Event && counts(p.lines, frame) })
		})
		if at >= 0 {
			for p := range want {
				if p.event == chain.Event && counts(p.lines, chain.Frames[at]) {
					have[p] += chain.Count
				}
			}
			continue
		}
		// What no counter counts: libraries, and the benchmark's own checks.
		if own := strings.HasPrefix(chain.Line, "bench/"); !chain.Library && !own {
			t.Errorf("nothing counts that %s at %s happens %.2f times for each message", chain.Event, chain.Line, chain.Count)
		}
	}
	for p, n := range want {
		t.Logf("%s at %s (%s): %v times", p.event, p.lines, strings.Join(sites[p], ", "), have[p])
		if fmt.Sprintf("%.3f", have[p]) != fmt.Sprintf("%.3f", n) {
			t.Errorf("%s at %s: msgpath.lock says %v times, and the trace %v times", p.event, p.lines, n, have[p])
		}
	}
}

// counts reports whether a counter at one of some lines counts the call of a frame. It may
// stand up to three lines behind the call.
func counts(lines, frame string) bool {
	_, called, _ := strings.Cut(frame, " ")
	file, number, _ := strings.Cut(called, ".go:")
	n, _ := strconv.Atoi(number)
	for _, line := range strings.Fields(lines) {
		counter, at, _ := strings.Cut(line, ".go:")
		if m, _ := strconv.Atoi(at); strings.HasSuffix("/"+file, "/"+counter) && m-3 <= n && n <= m {
			return true
		}
	}
	return false
}
