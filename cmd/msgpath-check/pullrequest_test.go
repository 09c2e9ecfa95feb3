package main

import (
	"encoding/json"
	"go/format"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/msgpath/msgpath/internal/judge/outcome"
	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

// This file builds, edits and checks the module of TestVerdictsHoldInCompany.

// A changeVerdict is the worst that a check says about the lines of one change.
type changeVerdict string

const (
	passes      changeVerdict = "passes"
	review      changeVerdict = "REVIEW"
	growingHeap changeVerdict = "HEAP"
	worse       changeVerdict = "WORSE"
	unsafe      changeVerdict = "UNSAFE"
)

var bestToWorst = []changeVerdict{passes, review, growingHeap, worse, unsafe}

// files maps the names of a module's Go files to their text.
type files map[string]string

func (f files) move(name, dir string) {
	f[path.Join(dir, name)] = f[name]
	delete(f, name)
}

func (f files) movedTo(dir string) files {
	moved := make(files)
	for name, text := range f {
		moved[path.Join(dir, name)] = text
	}
	return moved
}

// A pullRequest is a module before and after several changes. Each change has a name, and is in the file NAME.go.
type pullRequest struct {
	t          *testing.T
	base, head files
	want       map[string]changeVerdict // by the name of the change
}

const (
	messageFile = `package relay

import "fmt"

var message = fmt.Appendf(nil, "{\"ID\":1,\"Text\":\"%1000d\"}", 1)
`
	testTemplate = `package relay

import "testing"

func TestNAME(t *testing.T) {
	s := new(NAME)
	if got := s.Handle(message); got == 0 {
		t.Error("no first byte")
	}
}
`
	benchmarkTemplate = `
func BenchmarkNAME(b *testing.B) {
	b.SetBytes(int64(len(message)))
	s := new(NAME)
	for b.Loop() {
		s.Handle(message)
	}
}
`
)

var (
	changeHeader = regexp.MustCompile(`^// (\w+)(, measured)?:`)
	onlyInBase   = regexp.MustCompile(`(?m)^-(.*\n)`)
	onlyInHead   = regexp.MustCompile(`(?m)^\+(.*\n)`)
)

// readPullRequest returns the changes of testdata/company.txtar, with their tests and benchmarks.
func readPullRequest(t *testing.T) *pullRequest {
	archive, err := txtar.ParseFile("testdata/company.txtar")
	if err != nil || len(archive.Files) == 0 {
		t.Fatalf("no changes: %v", err)
	}
	p := &pullRequest{t: t, base: make(files), head: make(files), want: make(map[string]changeVerdict)}
	p.addToBothSides("message_test.go", messageFile)
	for _, file := range archive.Files {
		name, text := strings.TrimSuffix(file.Name, ".go"), string(file.Data)
		header := changeHeader.FindStringSubmatch(text)
		if header == nil {
			t.Fatalf("%s does not begin with its verdict", file.Name)
		}
		p.want[name] = changeVerdict(header[1])
		p.base[file.Name] = onlyInBase.ReplaceAllString(onlyInHead.ReplaceAllString(text, ""), "$1")
		p.head[file.Name] = onlyInHead.ReplaceAllString(onlyInBase.ReplaceAllString(text, ""), "$1")

		test := testTemplate
		if isMeasured := header[2] != ""; isMeasured {
			test += benchmarkTemplate
		}
		typeName := strings.ToUpper(name[:1]) + name[1:]
		p.addToBothSides(name+"_test.go", strings.ReplaceAll(test, "NAME", typeName))
	}
	return p
}

func (p *pullRequest) addToBothSides(name, text string) {
	p.base[name] = text
	p.head[name] = text
}

// keepOnly removes all changes but the named ones.
func (p *pullRequest) keepOnly(names ...string) {
	for name := range p.want {
		if slices.Contains(names, name) {
			continue
		}
		delete(p.want, name)
		for _, side := range []files{p.base, p.head} {
			delete(side, name+".go")
			delete(side, name+"_test.go")
		}
	}
	if len(p.want) != len(names) {
		p.t.Fatalf("found only %v of %q", p.want, names)
	}
}

// replace replaces the matches of pattern in all files of sides. Each side must have a match.
func (p *pullRequest) replace(pattern, replacement string, sides ...files) {
	re := regexp.MustCompile(pattern)
	for _, side := range sides {
		unedited := maps.Clone(side)
		for name, text := range unedited {
			side[name] = re.ReplaceAllString(text, replacement)
		}
		if maps.Equal(side, unedited) {
			p.t.Fatalf("nothing matches %s", pattern)
		}
	}
}

var lastMethod = regexp.MustCompile(`^(?s:(?P<before>.*\n))` +
	`(?P<signature>func \((?P<receiver>s \*\w+)\) \w+\((?P<parameter>(?P<argument>\w+) [^)]*)\) (?P<results>.*)) \{\n` +
	`(?s:(?P<body>.*))\n\}\n$`)

// rewriteFunctions replaces the changed function of each change by template. The template can refer to the groups of
// lastMethod, and to ${variables}, which is a list with one name for each result.
func (p *pullRequest) rewriteFunctions(template string, sides ...files) {
	for _, side := range sides {
		for name := range p.want {
			text := side[name+".go"]
			parts := lastMethod.FindStringSubmatch(text)
			if parts == nil {
				p.t.Fatalf("%s.go does not end with a method of one parameter", name)
			}
			resultCount := strings.Count(parts[lastMethod.SubexpIndex("results")], ",") + 1
			variables := strings.Join([]string{"result1", "result2"}[:resultCount], ", ")
			side[name+".go"] = lastMethod.ReplaceAllString(text, "${before}"+strings.ReplaceAll(template, "${variables}", variables))
		}
	}
}

// check commits the base in a new repository, and runs msgpath-check on the working tree.
func (p *pullRequest) check() (result diff.Result) {
	dir := p.t.TempDir()
	repo := filepath.Join(dir, "repo")
	env := slices.Concat(os.Environ(), testutil.CheckEnvironment(p.t, dir), []string{"GOWORK=off", "GOFLAGS="})
	command := func(name string, args ...string) *exec.Cmd {
		cmd := exec.CommandContext(p.t.Context(), name, args...)
		cmd.Dir, cmd.Env = repo, env
		cmd.Stderr = p.t.Output()
		return cmd
	}

	p.write(repo, p.base)
	const commitAndClear = "git init -q -b main && git add . && git commit -qm base && git rm -rq ."
	if err := command("sh", "-c", commitAndClear).Run(); err != nil {
		p.t.Fatal(err)
	}
	p.write(repo, p.head)
	if err := command("git", "add", ".").Run(); err != nil {
		p.t.Fatal(err)
	}

	check := command("msgpath-check", "--base", "HEAD", "--format", "json")
	output, err := check.Output()
	if code := check.ProcessState.ExitCode(); code != verdict.ExitFailed {
		p.t.Errorf("exit code %d, want %d: %v", code, verdict.ExitFailed, err)
	}
	if err := json.Unmarshal(output, &result); err != nil {
		p.t.Fatalf("%v:\n%s", err, output)
	}
	return result
}

// write writes the module, with formatted files.
func (p *pullRequest) write(dir string, side files) {
	module := &txtar.Archive{Files: []txtar.File{{Name: "go.mod", Data: []byte("module example.org/relay\n\ngo 1.27\n")}}}
	for name, text := range side {
		formatted, err := format.Source([]byte(text))
		if err != nil {
			p.t.Fatalf("%s: %v\n%s", name, err, text)
		}
		module.Files = append(module.Files, txtar.File{Name: name, Data: formatted})
	}
	if err := txtar.Write(module, dir); err != nil {
		p.t.Fatal(err)
	}
}

// requireVerdicts fails the test unless result has the wanted verdict for each change, and no other finding.
func (p *pullRequest) requireVerdicts(result diff.Result) {
	verdicts := make(map[string]changeVerdict)
	sentences := make(map[string][]string)
	for name := range p.want {
		verdicts[name] = passes
	}
	add := func(v changeVerdict, sentence string, lines []string) {
		isExpected := false
		for _, line := range lines {
			name, _, _ := strings.Cut(path.Base(line), ".go:")
			if _, isChange := p.want[name]; !isChange || v == "" {
				continue
			}
			isExpected = true
			sentences[name] = append(sentences[name], sentence)
			if slices.Index(bestToWorst, v) > slices.Index(bestToWorst, verdicts[name]) {
				verdicts[name] = v
			}
		}
		if !isExpected {
			p.t.Errorf("unexpected finding: %s", sentence)
		}
	}
	for _, cause := range result.Causes {
		if !cause.Better {
			add(worse, cause.Sentence, cause.Lines)
		}
	}
	for _, r := range result.Reviews {
		add(review, r.Sentence, r.Lines)
	}
	problemVerdicts := map[outcome.Problem]changeVerdict{outcome.InvalidBytes: unsafe, outcome.GrowingHeap: growingHeap}
	for _, problem := range result.Problems {
		add(problemVerdicts[outcome.Problem(problem.Kind)], problem.Sentence, problem.Lines)
	}
	for _, name := range slices.Sorted(maps.Keys(p.want)) {
		if verdicts[name] != p.want[name] {
			p.t.Errorf("%s: got %s, want %s: %q", name, verdicts[name], p.want[name], sentences[name])
		}
	}
}
