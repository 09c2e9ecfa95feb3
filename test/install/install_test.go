package install

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestInstall(t *testing.T) {
	if os.Getenv("MSGPATH_INSTALL_TESTS") == "" {
		t.Skip("run make test-install")
	}
	user := newUser(t)                                                   // shared, so that dependencies are unpacked once
	t.Run("fresh clone", func(t *testing.T) { testFreshClone(t, user) }) // first, while the module cache lacks counters
	t.Run("go install", func(t *testing.T) { testGoInstall(t, user) })
	t.Run("refactor", func(t *testing.T) { testRefactor(t, user) })
	t.Run("rise on a route", func(t *testing.T) { testRiseOnARoute(t, user) })
	t.Run("go get", func(t *testing.T) { testGoGet(t, user) })
	t.Run("workflow", func(t *testing.T) { testWorkflow(t, user) })
	t.Run("archive", func(t *testing.T) { testArchive(t, user) })
	t.Run("cross-compile", func(t *testing.T) { testCrossCompile(t, user) })
}

// benchmark runs a short "msgpath bench all" in an empty directory, and checks that it reports counts.
func benchmark(t *testing.T, user shell, patterns ...string) {
	t.Helper()
	user = user.in(t.TempDir())
	user.run(t, "msgpath bench all --runs 1 --messages 100", append(patterns, `^SAME: all \d+ counts`)...)
	match(t, read(t, user.dir, "out/bench.txt"), `(?i)macro.*baseline.*\s[1-9][0-9.]* decodes/msg`)
	match(t, read(t, user.dir, "out/report.html"), "zerocopy")
}

func testFreshClone(t *testing.T, user shell) {
	user = clone(t, user)
	followReadme(t, user)
	user.run(t, "make tidy; git diff --exit-code")
	user.run(t, "GOPROXY=off go mod tidy -diff")

	user.run(t, "echo '// changed' >>counters/off.go; git commit -qam 'Change counters'")
	const checkPin = "MSGPATH_COMPAT_TESTS=1 go test -vet=off -count=1 -tags=msgpathcounters -run TestPin ./test/compat"
	user.run(t, "! "+checkPin, "pin of counters is stale", "run make pin")
	user.run(t, "make pin; "+checkPin)
}

// followReadme runs the README's first shell block. It skips the block's make targets but checks that CI runs them.
// The make targets that the README's text names must exist.
func followReadme(t *testing.T, user shell) {
	readme := read(t, user.dir, "README.md")
	bin := t.TempDir()
	_, block, _ := strings.Cut(readme, "```sh\n")
	block, _, _ = strings.Cut(block, "```")
	inCI := strings.Fields(user.run(t, `sed -n 's/^for goal in \(.*\); do/\1/p' .ci/run; sed -n 's/^checks := //p' Makefile`))
	for line := range strings.Lines(block) {
		if words := strings.Fields(line); words[0] != "make" {
			user.with("GOBIN="+bin).run(t, line)
		} else if !slices.Contains(inCI, words[1]) {
			t.Errorf("CI does not run make %s", words[1])
		}
	}
	user.in(bin).run(t, "./msgpath --version; ./relaynode --version")
	user.in(bin).run(t, "echo *", "^msgpath relaynode$") // and none of the maintainers' programs
	for _, named := range regexp.MustCompile("`make ([^`]+)`").FindAllStringSubmatch(readme, -1) {
		user.run(t, "make -n "+named[1])
	}
}

func testGoInstall(t *testing.T, user shell) {
	user.run(t, documentedScript(t, "From a local clone")+documentedScript(t, "With Go"))
	commit := user.run(t, `git -C "$CHECKOUT" rev-parse --short=12 main`)
	user.run(t, "msgpath --version", commit+", go1") // no build tags are listed
	user.run(t, "relaynode --version", "does not count")

	offline := user.with("GOPROXY=off")
	benchmark(t, offline, "building a counting copy from "+module+"@.*"+commit)
	user.run(t, `"$XDG_CACHE_HOME"/msgpath/counting/*/msgpath --version`, commit+", built with -tags msgpathcounters")
	user.run(t, `PATH=$GOBIN msgpath bench micro --counts --cold --messages 20`, "running its counting copy", "zerocopy") // the cached copy needs no Go
	offline.run(t, "msgpath crashlab prove --json proof.json", `^SQLite .* 768 `)
	match(t, read(t, user.dir, "proof.json"), commit)

	noSource := offline.with("GOMODCACHE="+t.TempDir(), "XDG_CACHE_HOME="+t.TempDir())
	noSource.run(t, `msgpath bench all || echo "exit $?"`, "cannot download "+module+"@", "^exit 2$")
}

func testGoGet(t *testing.T, user shell) {
	all := clone(t, user).run(t, `go list -f '{{if ne .Name "main"}}{{.ImportPath}}{{end}}' ./... ./counters/... 2>/dev/null`, "/delivery/sqlite$", "/counters$")
	public := slices.DeleteFunc(strings.Fields(all), func(pkg string) bool { return strings.Contains(pkg, "/internal/") })
	user.in(t.TempDir()).with("PUBLIC="+strings.Join(public, " ")).run(t, documentedScript(t, "From a local clone")+`
		go mod init example.org/user
		go get $(printf '%s@main ' $PUBLIC)
		{ echo 'package user'; printf 'import _ "%s"\n' $PUBLIC; } >user.go
		go build .`)
}
