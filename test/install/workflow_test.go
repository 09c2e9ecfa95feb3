package install

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

// workflow is the part of a GitHub workflow that the test runs.
type workflow struct {
	Env  map[string]string
	Jobs map[string]struct{ Steps []step }
}

type step struct {
	ID, Uses, Run string
	Env, With     map[string]string
}

// run does what a runner does for a pull request whose merge commit is the HEAD of origin.
// It returns the log, the job summary and the exit code of the last step that ran.
func (w workflow) run(t *testing.T, origin shell) (log, summary string, code int) {
	t.Helper()
	temp := t.TempDir()
	runner := origin.in(t.TempDir())
	runner = runner.with("ORIGIN="+origin.dir, "GITHUB_WORKSPACE="+runner.dir, "GITHUB_SHA="+origin.run(t, "git rev-parse HEAD"),
		"RUNNER_TEMP="+temp, "GITHUB_STEP_SUMMARY="+filepath.Join(temp, "summary"))
	runner.run(t, `touch "$GITHUB_STEP_SUMMARY"`)
	for _, s := range w.Jobs["diff"].Steps {
		sh, script := runner, s.Run
		for _, env := range []map[string]string{w.Env, s.Env} {
			for name, value := range env {
				sh = sh.with(name + "=" + value)
			}
		}
		switch {
		case strings.HasPrefix(s.Uses, "actions/checkout@"):
			script = `git clone -q --depth=` + s.With["fetch-depth"] + ` "file://$ORIGIN" .`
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
	return log, read(t, temp, "summary"), code
}

func testWorkflow(t *testing.T, user shell) {
	var w workflow
	if err := yaml.Unmarshal([]byte(read(t, root, "examples/github-actions/msgpath.yml")), &w); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name, change string
		code         int
		log, summary string // patterns
	}{
		{"lines move", `sed -i '1a // A comment.' notes/notes.go`, 0, "BenchmarkHandle", "SAME"},
		{"second decode", `sed -i 's/return note, nil/return note, json.Unmarshal(data, note)/' notes/notes.go`, 1, `^::error file=notes/notes\.go,line=13,`, "WORSE"},
		{"benchmark renamed away", `sed -i s/BenchmarkHandle/handle/ relay_test.go`, 3, "^::error.*no message is declared", "UNUSABLE"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			origin := user.in(t.TempDir())
			if err := os.CopyFS(origin.dir, os.DirFS("testdata/relay")); err != nil {
				t.Fatal(err)
			}
			origin.run(t, `go mod init example.org/relay
				git init -q -b trunk; git add .; git commit -qm base
				git checkout -qb change; `+tt.change+`; git commit -qam change
				git checkout -qb merge trunk; git merge -q --no-ff -m merge change`)
			log, summary, code := w.run(t, origin)
			if code != tt.code || strings.Contains(log, "::error") != (code != 0) {
				t.Errorf("exit code %d, want %d, and error annotations only on failure:\n%s", code, tt.code, log)
			}
			match(t, log, tt.log)
			match(t, summary, tt.summary)
		})
	}
}
