package trace

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
	"github.com/msgpath/msgpath/verdict/gate"
)

// service is the source of a program that decodes each line of its input.
const service = `package main

import (
	"bufio"
	"os"
)

func decode(line []byte) byte { return line[0] }

func handle(line []byte) { decode(line) }

func main() {
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		handle(in.Bytes())
	}
}
`

// buildServices builds sources, a map by command name, and returns the directory of the binaries.
func buildServices(t *testing.T, sources map[string]string) string {
	t.Helper()
	t.Setenv("GOWORK", "off")
	dir, bin := t.TempDir(), t.TempDir()
	write := func(name, text string) {
		name = filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("go.mod", "module example.org/shop\n\ngo 1.26\n")
	for name, text := range sources {
		write(name+"/main.go", text)
	}
	args := []string{"build", "-C", dir, "-ldflags=-w", "-o", bin, "./..."}
	if code, err := Go(t.Context(), args, Options{Settings: customSettings, Stdout: t.Output(), Stderr: t.Output()}); err != nil || code != 0 {
		t.Fatalf("go %s: exit code %d, %v", args, code, err)
	}
	return bin
}

// serve runs the command bin/name with that many messages as input, and returns the path of its trace.
func serve(t *testing.T, bin, name string, messages int) string {
	t.Helper()
	dir := t.TempDir()
	run := exec.CommandContext(t.Context(), filepath.Join(bin, name))
	run.Env = append(os.Environ(), "MSGPATH_TRACE="+dir)
	run.Stdin = strings.NewReader(strings.Repeat(strings.Repeat("m", 500)+"\n", messages))
	if out, err := run.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return Traces(dir)[0]
}

func readAll(t *testing.T, names ...string) verdict.Record {
	t.Helper()
	r, err := verdict.ReadFiles(names...)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestIdleServiceFailsTheGate(t *testing.T) {
	bin := buildServices(t, map[string]string{"orders": service})
	busy, idle := serve(t, bin, "orders", 100), serve(t, bin, "orders", 0)
	text, err := gate.Init(readAll(t, busy))
	if err != nil {
		t.Fatal(err)
	}
	budget, err := gate.Parse("budget.yaml", text)
	if err != nil {
		t.Fatal(err)
	}
	for _, names := range [][]string{{busy, idle}, {idle, busy}} {
		report := gate.Judge([]gate.Budget{budget}, readAll(t, names...), nil)
		if report.ExitCode() != verdict.ExitUnusable || !strings.Contains(strings.Join(report.Unusable, " "), "was never called") {
			t.Errorf("exit code %d: %+v", report.ExitCode(), report.Entries())
		}
	}
}

func TestRenamedEventFunctionIsUnusable(t *testing.T) {
	bin := buildServices(t, map[string]string{"orders": service, "bills": service})
	orders, bills := serve(t, bin, "orders", 100), serve(t, bin, "bills", 100)
	bin = buildServices(t, map[string]string{"bills": strings.ReplaceAll(service, "decode(", "parse(")})
	renamed := serve(t, bin, "bills", 100)

	for name, test := range map[string]struct {
		before, after []string
		want          int
	}{
		"renamed":              {[]string{bills}, []string{renamed}, verdict.ExitUnusable},
		"renamed in one":       {[]string{orders, bills}, []string{orders, renamed}, verdict.ExitUnusable},
		"never in one of them": {[]string{orders, renamed}, []string{renamed, orders}, verdict.ExitOK},
	} {
		t.Run(name, func(t *testing.T) {
			checkVerdicts(t, readAll(t, test.before...), readAll(t, test.after...), diff.Options{}, test.want)
		})
	}

	alone, withOrders := readAll(t, renamed), readAll(t, renamed, orders)
	if !slices.Contains(alone.Limitations, "Not traced: decode=main.decode is in no package of this program.") {
		t.Errorf("limitations are %q", alone.Limitations)
	}
	noted := func(r verdict.Record) bool {
		return strings.Contains(strings.Join(diff.Compare(r, r, diff.Options{}).Notes, " "), "decode=main.decode names no function")
	}
	if !noted(alone) || noted(withOrders) {
		t.Errorf("want a note only where no program has the function: %v, %v", alone.Settings, withOrders.Settings)
	}
}
