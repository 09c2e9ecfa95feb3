package commandline

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

// Check fails the test for each command line in testdata/released.txt that parse rejects. If MSGPATH_RECORD_RELEASE is
// set, it first adds to that file sample command lines for all commands and flags that the grammars define.
func Check(t *testing.T, program string, parse func(args []string) error, grammars ...*kong.Kong) {
	t.Helper()
	file := filepath.Join("testdata", "released.txt")
	if os.Getenv("MSGPATH_RECORD_RELEASE") != "" {
		if err := record(file, program, grammars...); err != nil {
			t.Fatal(err)
		}
	}
	if err := replay(file, parse); err != nil {
		t.Errorf("released command lines no longer parse:\n%v", err)
	}
}

// record generates sample command lines from the grammars and adds them to file, sorted and without duplicates. It
// never removes a line, because a command or flag that a later release hides or drops must still parse.
func record(file, program string, grammars ...*kong.Kong) error {
	text, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	var all []string
	for line := range strings.Lines(string(text)) {
		all = append(all, strings.TrimSpace(line))
	}
	for _, grammar := range grammars {
		all = append(all, commandLines(grammar.Model.Node, program)...)
	}
	slices.Sort(all)
	all = slices.Compact(all)
	return os.WriteFile(file, []byte(strings.Join(all, "\n")+"\n"), 0o644)
}

// replay calls parse with the arguments of each command line in file, and returns all errors.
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
