package install

import (
	"cmp"
	"maps"
	"os"
	"regexp"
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
	ID, If, Uses, Run string
	Env, With         map[string]string
}

// An event is the trigger of a workflow run. It maps context names, such as github.sha, to their values.
type event map[string]string

var expression = regexp.MustCompile(`\$\{\{(.*?)\}\}`)

// expand replaces each ${{ a || b }} in text with the value of its first non-empty alternative.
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

func readWorkflow(t *testing.T) (w workflow) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(read(t, root, "examples/github-actions/msgpath.yml")), &w); err != nil {
		t.Fatal(err)
	}
	return w
}

// checkout returns a script that does what actions/checkout does. Repositories are named by their paths.
func checkout(s step, e event) string {
	repository := cmp.Or(e.expand(s.With["repository"]), e["github.repository"])
	ref := cmp.Or(e.expand(s.With["ref"]), e["github.sha"])
	fetch := "git fetch -q origin"
	if depth := s.With["fetch-depth"]; depth != "0" {
		fetch += " --depth=" + cmp.Or(depth, "1") + " " + ref
	}
	dir := cmp.Or(s.With["path"], ".")
	return "git init -q " + dir + "; cd " + dir + "; git remote add origin 'file://" + repository + "'; " + fetch + "; git checkout -q " + ref
}

// run does what a runner does for an event. It returns the log and the exit code of the last step that
// ran. Unlike on GitHub, temp is shared by all runs, so that they share the build cache.
func (w workflow) run(t *testing.T, user shell, temp string, e event) (log string, code int) {
	t.Helper()
	e = maps.Clone(e)
	runner := user.in(t.TempDir()).with("RUNNER_TEMP=" + temp)
	runner.run(t, `rm -rf "$RUNNER_TEMP/msgpath" "$GOBIN/msgpath-check"`)
	for name, value := range w.Env {
		e["env."+name] = value
		runner = runner.with(name + "=" + value)
	}
	for _, s := range w.Jobs["check"].Steps {
		sh, script := runner, s.Run
		for name, value := range s.Env {
			sh = sh.with(name + "=" + e.expand(value))
		}
		if strings.HasPrefix(s.Uses, "actions/checkout@") {
			script = checkout(s, e)
		}
		if s.ID != "install" { // the install step keeps our flags, to share the other tests' build cache
			sh = sh.with("GOFLAGS=", "CGO_ENABLED=") // a runner's defaults
		}
		var out string
		out, code = sh.try(t, script)
		log += out + "\n"
		if code != 0 {
			return log, code
		}
	}
	runner.run(t, `test -z "$(git status --porcelain)"`)
	return log, code
}

// TestWorkflowSettings covers the steps that only GitHub can run.
func TestWorkflowSettings(t *testing.T) {
	w := readWorkflow(t)
	saves := 0
	for _, s := range w.Jobs["check"].Steps {
		if action, _, _ := strings.Cut(s.Uses, "@"); action == "actions/cache" || action == "actions/cache/save" {
			saves++
			match(t, s.If, `&& github.event_name == 'push' }}$`)
		}
	}
	if saves != 1 {
		t.Errorf("%d steps save the cache, want 1", saves)
	}
}

// The next four functions return events for the repository that testWorkflow creates.
// commit returns the hash of a revision.
func pullRequest(commit func(string) string) event {
	return event{"github.sha": commit("merge"), "github.base_ref": "trunk", "github.event.pull_request.head.sha": commit("change")}
}

// behindFailedEntry is the event for a merge queue entry that is queued behind the faulty change.
func behindFailedEntry(commit func(string) string) event {
	return event{"github.sha": commit("next"), "github.event.merge_group.base_ref": "refs/heads/trunk", "github.event.merge_group.base_sha": commit("merge")}
}

func push(commit func(string) string) event {
	return event{"github.sha": commit("merge"), "github.event.before": commit("trunk")}
}

func firstPush(commit func(string) string) event {
	return event{"github.sha": commit("merge"), "github.event.before": strings.Repeat("0", 40)}
}

func testWorkflow(t *testing.T, user shell) {
	w := readWorkflow(t)
	temp := t.TempDir()
	w.Env["MSGPATH_REPOSITORY"] = user.run(t, `echo "$CHECKOUT"`)
	w.Env["MSGPATH_COMMIT"] = user.run(t, `git -C "$CHECKOUT" rev-parse main`)
	const secondDecode = `sed -i 's/return note, nil/return note, json.Unmarshal(data, note)/' notes/notes.go`
	for _, tt := range []struct {
		name, change string
		event        func(commit func(string) string) event
		code         int
		logPattern   string
	}{
		{"lines move", `echo '// A comment.' >>notes/notes.go`, pullRequest, 0, "^::notice.*SAME"},
		{"second decode", secondDecode, pullRequest, 1, `^::error file=notes/notes\.go,line=13,`},
		{"second decode earlier in the merge queue", secondDecode, behindFailedEntry, 1, `^::error file=notes/notes\.go,line=14,`},
		{"second decode is pushed", secondDecode, push, 1, `^::error file=notes/notes\.go,line=14,`},
		{"first push", secondDecode, firstPush, 0, "^::notice.*Nothing was checked"},
		{"benchmark renamed away", `sed -i s/BenchmarkHandle/handle/ relay_test.go`, pullRequest, 1, "^::error.*no longer measured(?s:.*)run msgpath-check --update"},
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
				git checkout -qb merge; git merge -q --no-ff -m merge change
				git checkout -qb next; git commit -q --allow-empty -m next`)
			e := tt.event(func(revision string) string { return origin.run(t, "git rev-parse "+revision) })
			e["github.repository"] = origin.dir
			log, code := w.run(t, user, temp, e)
			if code != tt.code || strings.Contains(log, "::error") != (code != 0) {
				t.Errorf("exit code %d, want %d, and error annotations only on failure:\n%s", code, tt.code, log)
			}
			match(t, log, tt.logPattern, "^msgpath-check .*commit "+w.Env["MSGPATH_COMMIT"]+", go1")
		})
	}
}
