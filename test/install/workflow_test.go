package install

import (
	"os"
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

// run does what a runner does for a pull request whose merge commit is the HEAD of origin.
// It returns the log and the exit code of the last step that ran.
func (w workflow) run(t *testing.T, origin shell) (log string, code int) {
	t.Helper()
	runner := origin.in(t.TempDir()).with("ORIGIN=" + origin.dir)
	for _, s := range w.Jobs["check"].Steps {
		sh, script := runner, s.Run
		for name, value := range s.Env {
			sh = sh.with(name + "=" + value)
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
	return log, code
}

func testWorkflow(t *testing.T, user shell) {
	var w workflow
	if err := yaml.Unmarshal([]byte(read(t, root, "examples/github-actions/msgpath.yml")), &w); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name, change string
		code         int
		log          string // a pattern
	}{
		{"lines move", `sed -i '1a // A comment.' notes/notes.go`, 0, "^::notice.*SAME"},
		{"second decode", `sed -i 's/return note, nil/return note, json.Unmarshal(data, note)/' notes/notes.go`, 1, `^::error file=notes/notes\.go,line=13,`},
		{"benchmark renamed away", `sed -i s/BenchmarkHandle/handle/ relay_test.go`, 1, "^::error.*no longer measured"},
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
			log, code := w.run(t, origin)
			if code != tt.code || strings.Contains(log, "::error") != (code != 0) {
				t.Errorf("exit code %d, want %d, and error annotations only on failure:\n%s", code, tt.code, log)
			}
			match(t, log, tt.log)
		})
	}
}
