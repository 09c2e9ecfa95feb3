package commandline

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/msgpath/msgpath/internal/testutil/releases"
)

// Check fails the test for each released command line that parse refuses. If
// MSGPATH_RECORD_RELEASE names a release, it first records the grammars as that release's.
func Check(t *testing.T, program string, parse func(args []string) error, grammars ...*kong.Kong) {
	t.Helper()
	results := make(map[string]error) // releases share most lines, and a parser takes milliseconds to build
	once := func(args []string) error {
		line := strings.Join(args, " ")
		if _, parsed := results[line]; !parsed {
			results[line] = parse(args)
		}
		return results[line]
	}
	for _, release := range releases.All() {
		file := filepath.Join("testdata", "released", release+".txt")
		if release == os.Getenv("MSGPATH_RECORD_RELEASE") {
			if err := record(file, program, grammars...); err != nil {
				t.Fatal(err)
			}
		}
		if err := replay(file, once); err != nil {
			t.Errorf("command lines of release %s:\n%v", release, err)
		}
	}
}

// record never overwrites a file, because a release does not change.
func record(file, program string, grammars ...*kong.Kong) error {
	var all []string
	for _, grammar := range grammars {
		all = append(all, lines(grammar.Model.Node, program)...)
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(f, strings.Join(all, "\n"))
	return errors.Join(err, f.Close())
}

func replay(file string, parse func(args []string) error) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	var errs []error
	for i, line := range strings.Split(strings.TrimSpace(string(text)), "\n") {
		words := strings.Fields(line)
		if len(words) == 0 {
			return fmt.Errorf("%s:%d: no command line", file, i+1)
		}
		if err := parse(words[1:]); err != nil {
			errs = append(errs, fmt.Errorf("%s:%d: %s: %w", file, i+1, line, err))
		}
	}
	return errors.Join(errs...)
}
