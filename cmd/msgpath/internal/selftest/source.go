package selftest

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/msgpath/msgpath/cmd/msgpath/internal/acceptance"
	"github.com/msgpath/msgpath/internal/command"
	"github.com/msgpath/msgpath/verdict"
)

// A sourceMutant is a change of this module's source that a compiler accepts.
type sourceMutant struct {
	name     string
	file     string
	old, new string   // old is there once
	flags    []string // of msgpath bench all
	want     map[string]int
	reason   string // as in mutant
}

var sourceMutants = []sourceMutant{
	{
		name: "the archive hashes for itself", file: "archive/archive.go",
		old: "env.Key(siteArchive)", new: "env.Fresh().Key(siteArchive)",
		flags: smallFlags, want: map[string]int{byDiff: failed, byLock: failed, byChange: failed, byClaims: failed},
	},
	{
		name: "the handler forgets the Envelope that came along", file: "relay/dispatch.go",
		old: "if env == nil {", new: "if true {",
		flags: smallFlags, want: map[string]int{byDiff: failed, byLock: failed, byChange: failed, byClaims: failed},
	},
	{
		name: "a decode is not counted", file: "message/envelope.go",
		old: "counters.Decode(e.counts, site, len(e.data))", new: "",
		flags: smallFlags, want: map[string]int{byLock: failed, byClaims: failed},
	},
	{
		name: "the validator copies every message and nobody counts it", file: "relay/validate.go",
		old:  "m, err := env.Message(siteValidator)",
		new:  "if len(append([]byte(nil), env.Bytes()...)) == 0 {\n\t\treturn 0, nil\n\t}\n\tm, err := env.Message(siteValidator)",
		want: map[string]int{byMemory: failed}, // the budget is for the default workload
	},
	{
		// No hash covers this field, so only the sharing check can notice.
		name: "the sync set writes to the shared message", file: "storesync/set.go",
		old: "if m.GetEphemeral() {", new: "if m.RateLimitProof = []byte{1}; m.GetEphemeral() {",
		flags: []string{"--counts"}, want: map[string]int{byLock: unusable, byClaims: unusable},
		reason: "shared message was modified by consumer storesync.(*Set).Add: rate_limit_proof changed",
	},
}

// unsafeMutant saves work and is wrong. The workload has no meta, so only the tests of acceptance can notice.
var unsafeMutant = sourceMutant{
	name: "Seal shares the caller's meta", file: "message/seal.go",
	old: "a.m.Meta = bytes.Clone(m.Meta)", new: "a.m.Meta = m.Meta",
	want:   map[string]int{byTests: failed},
	reason: "./message: TestSeal", // and not an error of the build
}

// mutantsFile is this file, for whoever has edited the text that a mutant replaces.
const mutantsFile = "cmd/msgpath/internal/selftest/source.go"

// apply returns the changed file of the module in dir.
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

// overlay writes the changed file to tmp, and returns the flag with which the go command uses it.
func (m sourceMutant) overlay(dir, tmp string) (flag string, err error) {
	dir, err = filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	source, err := m.apply(dir)
	if err != nil {
		return "", err
	}
	changed := filepath.Join(tmp, "mutant.go")
	overlay, err := json.Marshal(map[string]any{"Replace": map[string]string{filepath.Join(dir, m.file): changed}})
	if err != nil {
		return "", err
	}
	list := filepath.Join(tmp, "overlay.json")
	if err := os.WriteFile(changed, source, 0o600); err != nil {
		return "", err
	}
	if err := os.WriteFile(list, overlay, 0o600); err != nil {
		return "", err
	}
	return "-overlay=" + list, nil
}

// compile builds the command with one file changed.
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

// sources returns the mutants that are compiled and run.
func (s *selftest) sources() (all []mutant) {
	for _, m := range sourceMutants {
		all = append(all, mutant{name: m.name, want: m.want, reason: m.reason, run: func(ctx context.Context) (verdict.Record, error) {
			program, err := m.compile(ctx, s.options.Dir, s.tmp)
			if err != nil {
				return verdict.Record{}, err
			}
			return s.bench(ctx, program, append([]string{"all", "--runs=1"}, m.flags...)...)
		}})
	}
	return append(all, s.tested(unsafeMutant))
}

// tested returns a mutant that has the figures of the unharmed run, and its own outcome of acceptance's tests.
func (s *selftest) tested(m sourceMutant) mutant {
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
