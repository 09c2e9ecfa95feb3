package trace

import (
	"context"
	"fmt"
	"maps"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/verdict"
)

// TestWitness checks the counts in msgpath.lock, which come from counters in the code, against an independent witness:
// a trace of the same benchmark. Both nodes run in one process, so the trace has the sum of their counts.
func TestWitness(t *testing.T) {
	testutil.Slow(t)
	const root = "../../.."
	dir := t.TempDir()
	program := filepath.Join(dir, "msgpath")
	o := Options{Env: []string{testutil.FastCompiler}, Stdout: t.Output(), Stderr: t.Output()}
	if code, err := Go(t.Context(), []string{"build", "-ldflags=-w", "-tags", "msgpathcounters", "-o", program, root + "/cmd/msgpath"}, o); err != nil || code != 0 {
		t.Fatalf("go build: exit code %d, %v", code, err)
	}
	lock, err := verdict.ReadFiles(filepath.Join(root, "msgpath.lock"))
	if err != nil {
		t.Fatal(err)
	}
	for _, flags := range []string{"--path=baseline", "--path=envelope", "--path=zerocopy", "--path=zerocopy --archive=disk"} {
		t.Run(flags, func(t *testing.T) {
			counted, traced := runMacro(t.Context(), t, program, flags)
			compareWitness(t, lock, counted, traced)
			checkPayloadCopies(t, lock, counted.Series()[0], traced)
		})
	}
}

// totalMessages includes the warm-up. The program declares no message count to the tracer, so the counts in its trace
// are totals, not counts per message.
const totalMessages = 220

// runMacro runs "bench macro" with flags, and returns the results of the counters and of the trace.
// It uses SHA-256. With BLAKE3, the message hash of a zerocopy node would reuse the digest of
// the gossip id, so the trace would have no second pass over the payload to find.
func runMacro(ctx context.Context, t *testing.T, program, flags string) (counted, traced verdict.Record) {
	dir := t.TempDir()
	run := exec.CommandContext(ctx, program, "bench", "macro", "--runs", "1", "--messages", "200", "--warmup", "20",
		"--whole-runs", "--hash", "waku-sha256", "--out", dir, "--json", "-")
	run.Args = append(run.Args, strings.Fields(flags)...)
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
		if f.Series == series && f.Event != "copy" { // checkPayloadCopies compares the copies
			at := place{strings.TrimPrefix(f.Event, "id_"), strings.Join(counted.LinesAt(f.Place), " ")}
			want[at] += f.Count
			sites[at] = append(sites[at], f.Node+" "+f.Site)
		}
	}
	for _, chain := range traced.Chains {
		if chain.Event == "copy" || chain.Bytes < 1000*chain.Count { // the counters count only work on payloads
			continue
		}
		if chain.Codec == "crc32" && chain.Site == "segments.Checksum" { // a file archive's checksum, not a message hash
			continue
		}
		chain.Count /= totalMessages
		at := slices.IndexFunc(chain.Frames, func(frame string) bool {
			return slices.ContainsFunc(slices.Collect(maps.Keys(want)), func(p place) bool { return p.event == chain.Event && hasCounterFor(p.lines, frame) })
		})
		if at >= 0 {
			for p := range want {
				if p.event == chain.Event && hasCounterFor(p.lines, chain.Frames[at]) {
					have[p] += chain.Count
				}
			}
			continue
		}
		// No counter is expected for allocations, system calls, work inside libraries, or the benchmark's own checks.
		countable := !slices.Contains([]string{"alloc", "read", "write"}, chain.Event)
		if countable && !chain.Library && !isRPCDecode(chain) && !byHarness(chain) && chain.Count >= 0.1 {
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

// isRPCDecode reports whether a chain is gossipsub's decode of an RPC. Its call site is the relay's
// stream handler, which calls gossipsub's handler.
func isRPCDecode(c verdict.Chain) bool {
	return c.Event == "decode" && strings.HasPrefix(c.Line, "relay/internal/peerio/inbound.go:") &&
		slices.ContainsFunc(c.Frames, func(frame string) bool { return strings.Contains(frame, "(*PubSub).handleNewStream") })
}

// streamWrappers are the node's functions between gossipsub and the transport.
var streamWrappers = []string{
	"peerio.(*queue).write", "peerio.(*frames).Read", "peerio.(*frames).hold", "peerio.(*Host).SetStreamHandler", "coalesce.(*conn).Write",
	"node.(*meteredConn).Write",
}

// checkPayloadCopies compares the lock's copies per message with the payload copies that the trace found in calls from
// the node's functions, and logs call sites that copy payloads. The comparison leaves out the copy into the wire
// message, which the lock counts as an encode, and the other expected copies that the switch lists.
func checkPayloadCopies(t *testing.T, lock verdict.Record, series verdict.Series, traced verdict.Record) {
	size := lock.Values(series, "encoded bytes/msg", verdict.Where{Site: "relay.publish"})
	if len(size) != 1 || size[0] == 0 {
		t.Fatalf("msgpath.lock has no encode at relay.publish: %v", size)
	}
	inEncode := func(c verdict.Chain) bool {
		return slices.ContainsFunc(c.Frames, func(frame string) bool { return strings.HasPrefix(frame, "proto.MarshalOptions.marshal ") })
	}
	tracedCopies := 0.0
	for _, site := range verdict.CallSites([]verdict.Record{traced}, verdict.Messages) {
		payloads := site.Bytes[0] / totalMessages / size[0]
		if site.Event != "copy" || byHarness(site.Chains[0][0]) || payloads < 0.05 {
			continue
		}
		t.Logf("%.2f payloads are copied at %s", payloads, site.Call)
		switch {
		case site.Library || inEncode(site.Chains[0][0]):
		case slices.Contains(streamWrappers, site.Function) && payloads < 1.05: // libp2p copies once below each wrapper
		case site.Function == "node.(*meteredConn).Read" && payloads < 2: // TLS copies out of the record, and shifts its buffer
		case site.Function == "relay.detach" && payloads < 1.05: // in place of the copy by gossipsub's RPC decoder
		case site.Function == "peerio.appendMessage" && payloads < 1.05: // in place of the copy by gossipsub's RPC encoder
		case site.Function == "coalesce.(*socket).Write" && payloads < 1.05: // joins encrypted records, to save system calls
		case site.Codec == "sqlite": // SQLite copies pages, whose size does not depend on the payload
		case site.Function == "segments.(*Dir).writeDirect" && payloads <= 1: // in place of the kernel's copy into the page cache
		default:
			tracedCopies += payloads
		}
	}
	if want := lock.Values(series, "copies/msg", verdict.Where{})[0]; math.Abs(tracedCopies-want) > 0.05 {
		t.Errorf("msgpath.lock says that the payload is copied %v times, and the trace %.2f times", want, tracedCopies)
	}
}

// byHarness reports whether code in cmd/ or bench/ did the work of c, directly or through package message.
func byHarness(c verdict.Chain) bool {
	for _, frame := range c.Frames[slices.Index(c.Frames, c.Site+" "+c.Line):] {
		if _, line, _ := strings.Cut(frame, " "); !strings.HasPrefix(line, "message/") {
			return strings.HasPrefix(line, "bench/") || strings.HasPrefix(line, "cmd/")
		}
	}
	return false
}

// hasCounterFor reports whether a counter stands at the call in frame, or up to three lines after it. lines has the
// file:line of the counters, separated by spaces.
func hasCounterFor(lines, frame string) bool {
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
