package selftest

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/msgpath/msgpath/cmd/internal/gotree"
	"github.com/msgpath/msgpath/cmd/msgpath/internal/acceptance"
	"github.com/msgpath/msgpath/internal/process/command"
	"github.com/msgpath/msgpath/verdict"
)

// A sourceMutant is a fault in this module's source: a text replacement in one file that still compiles.
type sourceMutant struct {
	name     string
	file     string         // relative to the module
	old, new string         // old must occur exactly once in file
	flags    []string       // added to the command "msgpath bench all"
	want     map[string]int // see mutant.want
	reason   string         // see mutant.reason
}

var sourceMutants = []sourceMutant{
	{
		name: "the archive hashes for itself", file: "archive/archive.go",
		old: "env.Key(siteArchive)", new: "env.Fresh().Key(siteArchive)",
		flags: smallFlags,
		want:  map[string]int{byDiff: failed, byLock: failed, byNoRise: failed, byAcceptanceGate: failed},
	},
	{
		name: "the handler forgets the Envelope that came along", file: "relay/dispatch.go",
		old: "if env == nil {", new: "if true {",
		flags: smallFlags,
		want:  map[string]int{byDiff: failed, byLock: failed, byNoRise: failed, byAcceptanceGate: failed},
	},
	{
		name: "a decode is not counted", file: "message/envelope.go",
		old: "counters.Decode(e.counts, site, len(e.data))", new: "",
		flags: smallFlags, want: map[string]int{byLock: failed, byAcceptanceGate: failed},
	},
	{
		name: "the validator copies every message and nobody counts it", file: "relay/validate.go",
		old:  "m, err := env.Message(siteValidator)",
		new:  "if len(append([]byte(nil), env.Bytes()...)) == 0 {\n\t\treturn 0, nil\n\t}\n\tm, err := env.Message(siteValidator)",
		want: map[string]int{byMemory: failed}, // without smallFlags, because the budget is for the default workload
	},
	{
		// No hash covers RateLimitProof, so only bench.Options.CheckSharing can notice the write.
		name: "the sync set writes to the shared message", file: "storesync/set.go",
		old: "if m.GetEphemeral() {", new: "if m.RateLimitProof = []byte{1}; m.GetEphemeral() {",
		flags: []string{"--counts"}, want: map[string]int{byLock: unusable, byAcceptanceGate: unusable},
		reason: "shared message was modified by consumer storesync.(*Set).Add: rate_limit_proof changed",
	},
	{
		// Outside a checkout, --accept skips the criteria that take minutes.
		name: "only in Waku mode, the archive decodes and hashes for itself", file: "node/wakuarchive.go",
		old: "a.enqueue(ctx, env, store)", new: "a.enqueue(ctx, env.Fresh(), store)",
		flags: append([]string{"--accept"}, smallFlags...), want: map[string]int{byDiff: ok, byUntimedRuns: failed},
	},
	{
		name: "the application gets each message twice", file: "node/path.go",
		old: "appStages := o.Stages", new: "appStages := append(o.Stages, o.Stages...)",
		flags: smallFlags, want: map[string]int{byDiff: unusable, byLock: unusable, byAcceptanceGate: unusable},
		reason: "delivered twice",
	},
}

// unsafeMutant removes a necessary copy. The workload's messages have no Meta, so only the acceptance tests can notice.
var unsafeMutant = sourceMutant{
	name: "Seal shares the caller's meta", file: "message/seal.go",
	old: "a.m.Meta = bytes.Clone(m.Meta)", new: "a.m.Meta = m.Meta",
	want:   map[string]int{byTests: failed},
	reason: "./message: TestSeal", // a test must fail, not the build
}

// mutantsFile is the path of this file. When an edit of the module breaks a mutant, the error points here.
const mutantsFile = "cmd/msgpath/internal/selftest/source.go"

// apply returns the mutated content of m.file, which it reads from the module in dir.
func (m sourceMutant) apply(dir string) ([]byte, error) {
	source, err := os.ReadFile(filepath.Join(dir, m.file))
	if err != nil {
		return nil, fmt.Errorf("selftest: the source of this module is needed; if a file has moved, adapt %s: %w", mutantsFile, err)
	}
	if n := strings.Count(string(source), m.old); n != 1 {
		return nil, fmt.Errorf("selftest: mutant %q: %s has %q %d times, want once: adapt the mutant in %s", m.name, m.file, m.old, n, mutantsFile)
	}
	return []byte(strings.Replace(string(source), m.old, m.new, 1)), nil
}

// overlay writes the mutated file into the directory tmp, and returns the -overlay flag that makes the go command
// compile it in place of the original.
func (m sourceMutant) overlay(dir, tmp string) (flag string, err error) {
	dir, err = filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	source, err := m.apply(dir)
	if err != nil {
		return "", err
	}
	return gotree.SaveOverlay(tmp, map[string][]byte{filepath.Join(dir, m.file): source})
}

// compile builds msgpath with the mutated file, and returns the path of the binary.
func (m sourceMutant) compile(ctx context.Context, dir, tmp string) (program string, err error) {
	overlay, err := m.overlay(dir, tmp)
	if err != nil {
		return "", err
	}
	program = filepath.Join(tmp, "mutant")
	if _, err := command.Output(ctx, dir, nil, "go", "build", "-buildvcs=false", "-ldflags=-s", "-tags=msgpathcounters", overlay, "-o", program, "./cmd/msgpath"); err != nil {
		return "", fmt.Errorf("selftest: %w", err)
	}
	return program, nil
}

// compiledMutants returns the mutants that edit the source: sourceMutants and unsafeMutant.
func (s *selftest) compiledMutants() (all []mutant) {
	for _, m := range sourceMutants {
		all = append(all, mutant{name: m.name, want: m.want, reason: m.reason, run: func(ctx context.Context) (verdict.Record, error) {
			program, err := m.compile(ctx, s.options.Dir, s.tmp)
			if err != nil {
				return verdict.Record{}, err
			}
			return s.runBench(ctx, program, append([]string{"all", "--runs=1"}, m.flags...)...)
		}})
	}
	return append(all, s.judgedByTests(unsafeMutant))
}

// judgedByTests returns a mutant that runs the acceptance tests with m applied. It runs no benchmark: its record is a
// copy of the fault-free record s.clean, with the result of the tests.
func (s *selftest) judgedByTests(m sourceMutant) mutant {
	return mutant{name: m.name, want: m.want, reason: m.reason, run: func(ctx context.Context) (verdict.Record, error) {
		overlay, err := m.overlay(s.options.Dir, s.tmp)
		if err != nil {
			return verdict.Record{}, err
		}
		run := s.clean
		run.Acceptance = []verdict.Criterion{acceptance.CheckTests(ctx, s.options.Dir, io.Discard, overlay)}
		return run, nil
	}}
}
