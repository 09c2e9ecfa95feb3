package install

import (
	"regexp"
	"strings"
	"testing"
)

// refactorSection captures the README's commands, and what it shows of their output.
var refactorSection = regexp.MustCompile("(?s)\n## Refactor the relay\n.*?```sh\n(.*?)```\n\n```\n(.*?)```")

// testRefactor follows the README's loop, which edits the real relay.
func testRefactor(t *testing.T, user shell) {
	user = clone(t, user)
	section := refactorSection.FindStringSubmatch(read(t, user.dir, "README.md"))
	if section == nil {
		t.Fatal(`the README has no commands and output under "Refactor the relay"`)
	}
	commands, shown := section[1], section[2]
	out := user.run(t, commands, "macro envelope: hashes 3 to 2", "to record the saving, run make lock")
	for line := range strings.Lines(shown) {
		if strings.Count(out, line) < 2 {
			t.Errorf("want %q from both the benchmark and the diff:\n%s", line, out)
		}
	}
	user.run(t, "git diff msgpath.lock", "^-macro envelope A relay.envelope hash ")

	// A hash without a counter changes no count, so a short run is enough.
	user.run(t, `sed -i -e 's|^\t"context"|&; "crypto/sha256"|' -e 's|_, _ = env.Hash(siteEnvelope)|&; sha256.Sum256(env.Bytes())|' relay/dispatch.go`)
	out = user.run(t, `bin/msgpath bench all --accept --runs 2 --messages 20 --cold || echo "exit $?"`,
		`relay/dispatch.go:\d+: hash not counted`, "^Acceptance: FAIL .*criterion 6 failed", "^exit 1$")
	if strings.Contains(out, "make lock") {
		t.Errorf("a failed run advises recording its counts:\n%s", out)
	}
}
