package trace

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/msgpath/msgpath/internal/judge/accept"
)

func TestParseSettings(t *testing.T) {
	got, err := parseSettings([]byte("per: relay.(*Topic).validate\nmin-bytes: 32\nevents:\n  - decode=example.org/x.Parse\naccept:\n  - finding: hash a.f\n    reason: two owners\n"))
	want := Settings{Per: "relay.(*Topic).validate", MinBytes: 32, Events: []string{"decode=example.org/x.Parse"}, Accept: []Acceptance{{"hash a.f", "two owners"}}}
	want.AcceptList = accept.List{Form: accept.Block, Indent: 2}
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
	for text, want := range map[string]string{
		"# nothing yet\n":           "",
		"pre: main.handle":          `unknown field "pre"`,
		"per: main.handle()":        `per "main.handle()": want a function or method`,
		"min-bytes: -1":             "min-bytes -1: want a number from 1",
		"events: [parse=x.Y]":       "want one of decode, encode",
		"events: [meter=x.Y]":       "a meter needs a number of bytes",
		"events: decode=x.Y":        "a list of events",
		"accept:\n  - reason: none": "entry 1 has no finding",
	} {
		if _, err := parseSettings([]byte(text)); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

// TestPastedEntry pastes a new accept entry into a settings file as the printed instructions say. The result must be
// valid and contain the entry.
func TestPastedEntry(t *testing.T) {
	for _, tt := range []struct {
		start, replaced, end string // the three parts of the file; the printed lines replace the middle one
		instruction          string
		entries              int
	}{
		{"", "", "", "add this", 1},
		{"tests: true\n", "", "", "add this", 1},
		{"", "accept:\n", "tests: true\n", "replace the empty", 1},
		{"", "accept: []\n", "", "replace the empty", 1},
		{"accept:\n  - finding: a\n    reason: b\n", "", "tests: true\n", "below the entries", 2},
		{"accept:\n- finding: a\n  reason: b\n", "", "", "below the entries", 2},
		{"accept:\n    # why\n    -   finding: a\n", "", "", "below the entries", 2},
		{"accept: [", "", "{finding: a}]\n", "after the [", 2},
	} {
		file := tt.start + tt.replaced + tt.end
		settings, err := parseSettings([]byte(file))
		if err != nil {
			t.Fatalf("%q: %v", file, err)
		}
		sentence, lines := settings.AcceptList.Instructions("review p.(*T).F")
		pasted := tt.start + strings.Join(lines, "\n") + "\n" + tt.end
		settings, err = parseSettings([]byte(pasted))
		hasEntry := slices.Contains(settings.Accept, Acceptance{Finding: "review p.(*T).F"})
		if err != nil || !hasEntry || len(settings.Accept) != tt.entries || !strings.Contains(sentence, tt.instruction) {
			t.Errorf("%q: %s\n%s\ngot %v, %v", file, sentence, pasted, settings.Accept, err)
		}
	}
}

func TestFindSettings(t *testing.T) {
	outer, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	repository := filepath.Join(outer, "repository")
	for _, dir := range []string{".git", "cmd/relay"} {
		if err := os.MkdirAll(filepath.Join(repository, dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	link := filepath.Join(outer, "link")
	if err := os.Symlink("repository/cmd/relay", link); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct{ create, want string }{{outer, ""}, {repository, filepath.Join(repository, SettingsFile)}} {
		if err := os.WriteFile(filepath.Join(step.create, SettingsFile), nil, 0o644); err != nil {
			t.Fatal(err)
		}
		for _, from := range []string{filepath.Join(repository, "cmd/relay"), link} {
			if got := FindSettings(from); got != step.want {
				t.Errorf("from %s, with a file in %s: got %q, want %q", from, step.create, got, step.want)
			}
		}
	}
}
