package main

import (
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

func help(t *testing.T, args ...string) string {
	t.Helper()
	var stdout, stderr strings.Builder
	if code := run(t.Context(), args, &stdout, &stderr); code != 0 || stderr.Len() > 0 {
		t.Errorf("msgpath %q: exit code %d: %s", args, code, &stderr)
	}
	return stdout.String()
}

func TestHelpAfterEveryCommand(t *testing.T) {
	parser, err := newParser(t.Context(), new(commands), &output{stdout: io.Discard, stderr: io.Discard})
	if err != nil {
		t.Fatal(err)
	}
	var visit func(path []string, command *kong.Node)
	visit = func(path []string, command *kong.Node) {
		for _, flag := range []string{"--help", "-h"} {
			want := strings.Join(append([]string{"Usage: msgpath"}, path...), " ")
			if text := help(t, append(path, flag)...); !strings.HasPrefix(text, want) {
				t.Errorf("msgpath %s %s does not begin with %q:\n%s", path, flag, want, text)
			}
		}
		for _, child := range command.Children {
			visit(append(path, strings.Fields(child.Name)...), child)
		}
	}
	visit(nil, parser.Model.Node)
}

func TestHelpHasGroups(t *testing.T) {
	for command, want := range map[string]string{
		"":      `(?s)\n +msgpath bench all  .*\n +msgpath check  .*\nCommands:\n  bench .*\n\nYour own code:\n  check `,
		"bench": `(?s)<benchmark> +micro: .*\nWorkload:\n +--messages.*\nChecks:\n.*--accept.*\nOutput:\n +--out.*\nProfiles:\n +--cpuprofile`,
	} {
		if text := help(t, strings.Fields(command+" --help")...); !regexp.MustCompile(want).MatchString(text) {
			t.Errorf("msgpath %s --help does not match %s:\n%s", command, want, text)
		}
	}
}

func TestHelpOfCheckSaysThatTestsRun(t *testing.T) {
	text := strings.Join(strings.Fields(help(t, "check", "--help")), " ")
	for _, want := range []string{"runs your tests", "fails as UNSAFE", "Exit codes:"} {
		if !strings.Contains(text, want) {
			t.Errorf("msgpath check --help lacks %q:\n%s", want, text)
		}
	}
}

func TestTopHelpIsShortAndCommandHelpListsSubcommands(t *testing.T) {
	if text := help(t, "--help"); strings.Count(text, "\n") > 55 {
		t.Errorf("msgpath --help has more than 55 lines:\n%s", text)
	}
	for _, subcommand := range []string{"bench inbox", "gate init", "trace go", "delivery dead", "crashlab prove"} {
		command, _, _ := strings.Cut(subcommand, " ")
		if text := help(t, command, "--help"); !strings.Contains(text, "\n  "+subcommand+" ") {
			t.Errorf("msgpath %s --help does not list %s:\n%s", command, subcommand, text)
		}
	}
}
