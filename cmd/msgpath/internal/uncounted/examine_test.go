//go:build !msgpathcounters

package uncounted

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const testdata = "github.com/msgpath/msgpath/cmd/msgpath/internal/uncounted/testdata/"

// TestPrograms compares the findings in each folder of testdata with that folder's "want" comments.
func TestPrograms(t *testing.T) {
	t.Parallel()
	programs := loadPrograms(t)
	if want := subfolders(t); !slices.Equal(slices.Sorted(maps.Keys(programs)), want) {
		t.Fatalf("programs %v were loaded, want %v", slices.Sorted(maps.Keys(programs)), want)
	}
	for name, summaries := range programs {
		t.Run(name, func(t *testing.T) {
			expect(t, reportOnAll(summaries), wantedFindings(t, name))
		})
	}
}

// loadPrograms returns the packages of testdata by folder.
func loadPrograms(t *testing.T) map[string][]*summary {
	t.Helper()
	files, err := filepath.Glob("testdata/*/*.go")
	if err != nil {
		t.Fatal(err)
	}
	deeper, err := filepath.Glob("testdata/*/*/*.go")
	if err != nil {
		t.Fatal(err)
	}
	var patterns []string
	for _, f := range slices.Concat(files, deeper) {
		patterns = append(patterns, "./"+filepath.ToSlash(filepath.Dir(f)))
	}
	all, err := Options{}.summaries(t.Context(), slices.Compact(patterns), absolute(t, "."))
	if err != nil {
		t.Fatal(err)
	}
	programs := make(map[string][]*summary)
	for _, s := range all {
		name, _, _ := strings.Cut(strings.TrimPrefix(s.pkg.Path(), testdata), "/")
		programs[name] = append(programs[name], s)
	}
	return programs
}

func subfolders(t *testing.T) (names []string) {
	t.Helper()
	entries, err := os.ReadDir("testdata")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names
}

func absolute(t *testing.T, dir string) string {
	t.Helper()
	dir, err := filepath.Abs(dir)
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

var (
	wantComment = regexp.MustCompile("(?://|/\\*) want ((?:`[^`]*` ?)+)")
	wantPattern = regexp.MustCompile("`([^`]*)`")
)

// wantedFindings returns the regular expressions of the "want" comments in testdata/folder, by "file:line".
func wantedFindings(t *testing.T, folder string) map[string][]string {
	t.Helper()
	want := make(map[string][]string)
	err := filepath.WalkDir(filepath.Join("testdata", folder), func(path string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := os.ReadFile(path)
		for i, line := range strings.Split(string(text), "\n") {
			if c := wantComment.FindStringSubmatch(line); c != nil {
				for _, p := range wantPattern.FindAllStringSubmatch(c[1], -1) {
					at := fmt.Sprintf("%s:%d", filepath.ToSlash(path), i+1)
					want[at] = append(want[at], p[1])
				}
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return want
}

// expect requires one finding in report for each pattern in want, and no others. It deletes the matches from want.
func expect(t *testing.T, report Report, want map[string][]string) {
	t.Helper()
	for _, f := range report.Findings {
		at := fmt.Sprintf("%s:%d", f.File, f.Line)
		i := slices.IndexFunc(want[at], func(p string) bool { return regexp.MustCompile(p).MatchString(f.Message) })
		if i < 0 {
			t.Errorf("%v: %s: not wanted", f.Place, f.Message)
			continue
		}
		want[at] = slices.Delete(want[at], i, i+1)
	}
	for at, left := range want {
		for _, p := range left {
			t.Errorf("%s: nothing matches %q", at, p)
		}
	}
}

func TestExamineStopsOnCancel(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Examine(ctx, Options{Patterns: []string{"./testdata/bare"}}); !errors.Is(err, context.Canceled) {
		t.Errorf("Examine: error %v, want %v", err, context.Canceled)
	}
}
