package main

import (
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

func TestHelpAfterEveryCommand(t *testing.T) {
	help := func(command, flag string) string {
		var stdout, stderr strings.Builder
		code := run(t.Context(), strings.Fields(command+" "+flag), strings.NewReader(""), &stdout, &stderr)
		if code != exitOK || stderr.Len() > 0 || !strings.HasPrefix(stdout.String(), "Usage: relaynode "+command) {
			t.Errorf("relaynode %s %s: exit code %d:\n%s%s", command, flag, code, &stdout, &stderr)
		}
		return stdout.String()
	}
	commands := []string{"dev"}
	for _, parser := range []*kong.Kong{kong.Must(new(archiveCommands)), kong.Must(new(clientCommands))} {
		for _, command := range parser.Model.Children {
			commands = append(commands, command.Name)
		}
	}
	overview := strings.Join(strings.Fields(help("", "--help")), " ")
	for _, command := range commands {
		help(command, "--help")
		help(command, "-h")
		if !strings.Contains(overview, "relaynode "+command) {
			t.Errorf("relaynode --help does not name the command %s", command)
		}
	}
}
