package compat

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"

	"github.com/msgpath/msgpath/internal/testutil/releases"
)

// breaks returns apidiff's incompatible changes. Each key is a package and a name in it, as
// "relay Stats.Causes", or "relay *" for a whole package.
func breaks(before, after api) map[string]string {
	found := make(map[string]string)
	for path, old := range before {
		if after[path] == nil {
			found[path+" *"] = "removed"
			continue
		}
		for _, change := range apidiff.Changes(old, after[path]).Changes {
			if !change.Compatible {
				name, what, _ := strings.Cut(change.Message, ": ")
				name, _, _ = strings.Cut(name, ", method set")
				found[path+" "+strings.NewReplacer("(*", "", ")", "").Replace(name)] = what
			}
		}
	}
	return found
}

var (
	documentedRow  = regexp.MustCompile("(?m)^\\| `([a-z0-9/]+)` \\| (.+) \\| \\S.* \\|$")
	documentedName = regexp.MustCompile("`([^`]+)`")
)

// compareWithTable compares the breaks in found with a Markdown table of packages, names and replacements.
// It returns the breaks that the table lacks, and the listed names that did not break.
func compareWithTable(found map[string]string, table string) (problems []string) {
	unlisted := maps.Clone(found)
	for _, row := range documentedRow.FindAllStringSubmatch(table, -1) {
		for _, name := range documentedName.FindAllStringSubmatch(row[2], -1) {
			key := row[1] + " " + name[1]
			if found[key] == "" {
				problems = append(problems, key+": listed, but compatible")
			}
			delete(unlisted, key)
		}
	}
	for key, what := range unlisted {
		problems = append(problems, fmt.Sprintf("%s: %s", key, what))
	}
	slices.Sort(problems)
	return problems
}

func TestAPIIsCompatibleWithLastRelease(t *testing.T) {
	last := releases.All()[len(releases.All())-1]
	old := unpack(t, releaseFiles(t, last))
	oldCounters, counters := filepath.Join(old, "counters"), filepath.Join(root, "counters")
	found := breaks(loadAPI(t, "", old, oldCounters), loadAPI(t, "", root, counters))
	maps.Copy(found, breaks(loadAPI(t, "msgpathcounters", oldCounters), loadAPI(t, "msgpathcounters", counters)))
	if len(found) > 0 {
		t.Errorf("incompatible with release %s; restore and deprecate:\n%s", last, strings.Join(compareWithTable(found, ""), "\n"))
	}
}

func TestAPIBreaksSinceFirstReleaseAreDocumented(t *testing.T) {
	first := releases.All()[0]
	old := unpack(t, releaseFiles(t, first))
	table, err := os.ReadFile("not-restored.md")
	if err != nil {
		t.Fatal(err)
	}
	found := breaks(loadAPI(t, "", old, filepath.Join(old, "counters")), loadAPI(t, "", root, filepath.Join(root, "counters")))
	if problems := compareWithTable(found, string(table)); len(problems) > 0 {
		t.Errorf("not-restored.md disagrees with apidiff against %s:\n%s", first, strings.Join(problems, "\n"))
	}
}

func TestAPICheckCanFail(t *testing.T) {
	before := loadAPI(t, "", unpack(t, mapFS(map[string]string{
		"go.mod":          "module " + module + "\ngo 1.26",
		"a/a.go":          "package a; const C = 1; type S struct{}; func (*S) M() {}; func F(int) {}; func Kept() {}",
		"b/b.go":          "package b",
		"internal/c/c.go": "package c",
	})))
	after := loadAPI(t, "", unpack(t, mapFS(map[string]string{
		"go.mod": "module " + module + "\ngo 1.26",
		"a/a.go": "package a; const C = 2; type S struct{ L []int }; func F(bool) {}; func Kept() {}; func Added() {}",
	})))
	found := breaks(before, after)
	if got, want := slices.Sorted(maps.Keys(found)), []string{"a C", "a F", "a S", "a S.M", "b *"}; !slices.Equal(got, want) {
		t.Errorf("breaks %q, want %q", got, want)
	}
	const table = "| `a` | `C`, `F`, `S`, `Kept` | `Added` |\n| `b` | `*` | |\n" // b's row lacks a replacement
	if got, want := compareWithTable(found, table), []string{"a Kept: listed, but compatible", "a S.M: removed", "b *: removed"}; !slices.Equal(got, want) {
		t.Errorf("problems %q, want %q", got, want)
	}
}
