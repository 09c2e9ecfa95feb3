package commandline

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

type grammar struct {
	Run struct {
		What   string `arg:"" optional:"" enum:"micro,macro" default:"micro"`
		Format string `short:"f" aliases:"form" enum:"text,json" default:"text"`
		Quick  bool
	} `cmd:"" default:"withargs"`
	Stop struct{} `cmd:""`
}

func TestReplayFindsBreakingChanges(t *testing.T) {
	file := filepath.Join(t.TempDir(), "released.txt")
	if err := record(file, "p", kong.Must(new(grammar))); err != nil {
		t.Fatal(err)
	}
	for wantErrText, change := range map[string]func(run *kong.Node){
		"":                           func(run *kong.Node) { run.Hidden = true },
		"p stop:":                    func(run *kong.Node) { run.Parent.Children[1].Name = "halt" },
		"p micro:":                   func(run *kong.Node) { run.Parent.DefaultCmd = nil },
		"p run macro:":               func(run *kong.Node) { run.Positional[0].Enum = "micro" },
		"p run micro --quick:":       func(run *kong.Node) { run.Flags = run.Flags[:1] },
		"p run micro:":               func(run *kong.Node) { run.Flags[1].Required = true },
		"p run micro -f text:":       func(run *kong.Node) { run.Flags[0].Short = 0 },
		"p run micro --form=text:":   func(run *kong.Node) { run.Flags[0].Aliases = nil },
		"p run micro --format=json:": func(run *kong.Node) { run.Flags[0].Enum = "text" },
	} {
		err := replay(file, func(args []string) error {
			parser := kong.Must(new(grammar))
			change(parser.Model.Children[0])
			_, err := parser.Parse(args)
			return err
		})
		if (err == nil) != (wantErrText == "") || err != nil && !strings.Contains(err.Error(), wantErrText) {
			t.Errorf("error %v, want one about %q", err, wantErrText)
		}
	}
}

func TestRecordAddsLinesAndRemovesNone(t *testing.T) {
	type first struct {
		Stop struct{} `cmd:""`
		Run  struct{} `cmd:""`
	}
	type second struct {
		Run  struct{ Quick bool } `cmd:""`
		Halt struct{}             `cmd:""`
	}
	const union = "p halt\np run\np run --quick\np stop\n"
	file := filepath.Join(t.TempDir(), "released.txt")
	for _, release := range []struct {
		name    string
		grammar *kong.Kong
		want    string
	}{
		{"the first release", kong.Must(new(first)), "p run\np stop\n"},
		{"one that adds halt and a flag, and drops stop", kong.Must(new(second)), union},
		{"one that changes nothing", kong.Must(new(second)), union},
	} {
		if err := record(file, "p", release.grammar); err != nil {
			t.Fatal(err)
		}
		got, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if string(got) != release.want {
			t.Errorf("after %s, the file has %q, want %q", release.name, got, release.want)
		}
	}
}

func TestReplayNeedsABaseline(t *testing.T) {
	for _, file := range []string{filepath.Join(t.TempDir(), "missing.txt"), os.DevNull} {
		if replay(file, func([]string) error { return nil }) == nil {
			t.Errorf("%s passes", file)
		}
	}
}
