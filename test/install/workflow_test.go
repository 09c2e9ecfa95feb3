package install

import (
	"cmp"
	"os"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

// workflow is the part of a GitHub workflow that the test runs.
type workflow struct {
	Jobs map[string]struct{ Steps []step }
}

type step struct {
	ID, Uses, Run string
	Env, With     map[string]string
}

// An event is what a runner knows of the reason for a run: the values of expressions, and GITHUB_BASE_REF.
type event map[string]string

var expression = regexp.MustCompile(`\$\{\{(.*?)\}\}`)

// expand replaces each expression, which is a list of alternatives, with the first that has a value.
func (e event) expand(text string) string {
	return expression.ReplaceAllStringFunc(text, func(found string) string {
		for name := range strings.SplitSeq(strings.Trim(found, "${}"), "||") {
			if value := e[strings.TrimSpace(name)]; value != "" {
				return value
			}
		}
		return ""
	})
}

// run does what a runner does for an event in origin. It returns the log and the exit code of the
// last step that ran.
func (w workflow) run(t *testing.T, origin shell, e event) (log string, code int) {
	t.Helper()
	runner := origin.in(t.TempDir()).with("ORIGIN="+origin.dir, "GITHUB_BASE_REF="+e["github.base_ref"])
	for _, s := range w.Jobs["check"].Steps {
		sh, script := runner, s.Run
		for name, value := range s.Env {
			sh = sh.with(name + "=" + e.expand(value))
		}
		switch {
		case strings.HasPrefix(s.Uses, "actions/checkout@"):
			script = `git init -q; git remote add origin "file://$ORIGIN"; git fetch -q origin`
			if depth := s.With["fetch-depth"]; depth != "0" {
				script += " --depth=" + cmp.Or(depth, "1")
			}
			script += "; git checkout -q " + cmp.Or(e.expand(s.With["ref"]), e["github.sha"])
		case s.ID == "install":
			script = documented(t, "From a local clone") + script
		default:
			sh = sh.with("GOFLAGS=", "CGO_ENABLED=") // a runner's defaults
		}
		var out string
		out, code = sh.try(t, script)
		log += out + "\n"
		if code != 0 {
			break
		}
	}
	return log, code
}

func testWorkflow(t *testing.T, user shell) {
	var w workflow
	if err := yaml.Unmarshal([]byte(read(t, root, "examples/github-actions/msgpath.yml")), &w); err != nil {
		t.Fatal(err)
	}
	const secondDecode = `sed -i 's/return note, nil/return note, json.Unmarshal(data, note)/' notes/notes.go`
	for _, tt := range []struct {
		name, change string
		code         int
		inQueue      bool
		log          string // a pattern
	}{
		{"lines move", `echo '// A comment.' >>notes/notes.go`, 0, false, "^::notice.*SAME"},
		{"second decode", secondDecode, 1, false, `^::error file=notes/notes\.go,line=13,`},
		{"second decode in the merge queue", secondDecode, 1, true, `^::error file=notes/notes\.go,line=14,`},
		{"benchmark renamed away", `sed -i s/BenchmarkHandle/handle/ relay_test.go`, 1, false, "^::error.*no longer measured(?s:.*)run msgpath-check --update"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			origin := user.in(t.TempDir())
			if err := os.CopyFS(origin.dir, os.DirFS("testdata/relay")); err != nil {
				t.Fatal(err)
			}
			origin.run(t, `go mod init example.org/relay
				git init -q -b trunk; git add .; git commit -qm base
				git checkout -qb change; `+tt.change+`; git commit -qam change
				git checkout -q trunk; sed -i '1i // The target branch moves all lines.' notes/notes.go; git commit -qam later
				git checkout -qb merge; git merge -q --no-ff -m merge change`)
			commit := func(branch string) string { return origin.run(t, "git rev-parse "+branch) }
			e := event{"github.sha": commit("merge"), "github.base_ref": "trunk", "github.event.pull_request.head.sha": commit("change")}
			if tt.inQueue {
				e = event{"github.sha": commit("merge"), "github.event.merge_group.base_sha": commit("trunk")}
			}
			log, code := w.run(t, origin, e)
			if code != tt.code || strings.Contains(log, "::error") != (code != 0) {
				t.Errorf("exit code %d, want %d, and error annotations only on failure:\n%s", code, tt.code, log)
			}
			match(t, log, tt.log)
		})
	}
}
