//go:build !msgpathcounters

package provezero

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// otherModule writes a module with copies of counters, testdata/node and testdata/traffic, and returns its directory.
// edits maps a file name to an old text and its replacement.
func otherModule(t *testing.T, edits map[string][2]string) string {
	t.Helper()
	dir := t.TempDir()
	const path = "example.org/other"
	names := strings.NewReplacer(
		"github.com/msgpath/msgpath/counters", path+"/counters",
		"github.com/msgpath/msgpath/cmd/msgpath/internal/provezero/testdata", path)
	write := func(name string, data []byte) {
		if e, ok := edits[name]; ok {
			if bytes.Count(data, []byte(e[0])) != 1 {
				t.Fatalf("%s does not hold %q once", name, e[0])
			}
			data = bytes.Replace(data, []byte(e[0]), []byte(e[1]), 1)
		}
		to := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(to, []byte(names.Replace(string(data))), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	write("go.mod", []byte("module "+path+"\n\ngo 1.26\n"))
	for _, from := range []string{"../../../../counters/counters.go", "../../../../counters/off.go", "../../../../counters/on.go", "../../../../counters/lines.go", "testdata/node/main.go", "testdata/traffic/traffic.go", "testdata/sites.txt"} {
		data, err := os.ReadFile(from)
		if err != nil {
			t.Fatal(err)
		}
		write(strings.TrimPrefix(strings.TrimPrefix(from, "../../../../"), "testdata/"), data)
	}
	return dir
}

// Prove fails if, in the production build, a function of counters does something or is called outside "if
// counters.Enabled". Its output names what is left of counting: functions, variables and site names.
func TestProofFailsIfProductionBuildDoesWork(t *testing.T) {
	const (
		receive = "traffic.(*receive).Receive: "
		put     = "traffic.(*Shelf).Put: "
	)
	editOff := func(from, to string) map[string][2]string { return map[string][2]string{"counters/off.go": {from, to}} }
	unguarded := func(edits map[string][2]string, call string) map[string][2]string {
		edits["traffic/traffic.go"] = [2]string{"\tif counters.Enabled {\n\t\t" + call + "\n\t}\n", "\t" + call + "\n"}
		return edits
	}
	printing := func() map[string][2]string {
		return editOff("func Copy(s Set, site Site, n int) {}", `func Copy(_ Set, _ Site, n int) { if n > 1<<20 { println("copied", n) } }`)
	}
	const copying, decoding = "counters.Copy(m.counts, siteStore, int(m.sum))", "counters.Decode(r.counts, r.site, n)"
	for _, tt := range []struct {
		name      string
		edits     map[string][2]string
		fullProof bool // false sets Options.CodeOnly
		code      int
		want      []string
	}{
		{"as it is", nil, true, 0, nil},
		{"body", printing(), false, 1, []string{"counters.Copy: "}},
		{"body and call, inlined", unguarded(printing(), copying), true, 1, []string{"counters.Copy: ", put, "production: counters symbols  host   0 of"}},
		{"a function with a result", editOff("func New() Set { return", "func New() Set { println(); return"), false, 1, []string{"counters.New: "}},
		{
			"Decode counts", unguarded(editOff("func Decode(s Set, site Site, n int) {}", "func Decode(Set, Site, int) { events++ }\n\nvar events int"), decoding),
			true, 1,
			[]string{receive, "  example.org/other/counters.events\n"},
		},
		{
			"NewSite keeps the name", editOff("func NewSite(name string) Site { return Site{} }", "func NewSite(name string) Site { names = append(names, name); return Site{} }\n\nvar names []string"),
			true, 1,
			[]string{"traffic.init: ", "  example.org/other/counters.names\n", "  traffic.receive\n", "  traffic.send\n", "  traffic.store\n"},
		},
		{"Enabled", editOff("const Enabled = false", "const Enabled = true"), false, 1, []string{receive, "traffic.(*Message).Send: "}},
		{"a Set with a size", editOff("type Set struct{}", "type Set struct{ n int }"), false, 1, []string{"counters.Set has 8 bytes"}},
		{"a Site with a size", editOff("type Site struct{}", "type Site struct{ n uint8 }"), false, 1, []string{"counters.Site has 1 bytes"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			var out bytes.Buffer
			err := Prove(t.Context(), Options{Dir: otherModule(t, tt.edits), Node: "./node", Sites: "sites.txt", CodeOnly: !tt.fullProof, Arches: oneArch}, &out)
			if code := ExitCode(err); code != tt.code {
				t.Errorf("exit %d, want %d: %v\n%s", code, tt.code, err, &out)
			}
			for _, want := range tt.want {
				if n := strings.Count(out.String(), want); n != 1 {
					t.Errorf("%q is there %d times, want once\n%s", want, n, &out)
				}
			}
		})
	}
}

// Text that only resembles a site's name must not fail the proof. Here a log message contains "traffic.send", and "u.u"
// is short enough to occur in any program's machine code.
func TestProofIgnoresTextThatResemblesASiteName(t *testing.T) {
	t.Parallel()
	dir := otherModule(t, map[string][2]string{"node/main.go": {"func main() {", `var short = counters.NewSite("u.u")

func main() {
	fmt.Println("traffic.send: accepted", "traffic.store", "menu.url")`}})
	var out bytes.Buffer
	if err := Prove(t.Context(), Options{Dir: dir, Node: "./node", Arches: oneArch}, &out); err != nil {
		t.Errorf("%v\n%s", err, &out)
	}
}

// Go names the instances of slices.SortFunc after the fields of row, so their symbols mention counters.Set.
func TestProofAcceptsSortedStructsWithASet(t *testing.T) {
	t.Parallel()
	dir := otherModule(t, map[string][2]string{"node/main.go": {"func main() {", `import "slices"

type row struct {
	counts counters.Set
	key    int
}

var rows []row

func main() {
	slices.SortFunc(rows, func(a, b row) int { return a.key - b.key })`}})
	var out bytes.Buffer
	if err := Prove(t.Context(), Options{Dir: dir, Node: "./node", Arches: oneArch}, &out); err != nil {
		t.Errorf("%v\n%s", err, &out)
	}
}

func TestProofNamesPaddedStructs(t *testing.T) {
	t.Parallel()
	dir := otherModule(t, map[string][2]string{"node/main.go": {"func main() {", `type (
	alias       = counters.Set
	pair[T any] struct{ n int; argument T }

	_        struct{ n int; plain counters.Set }
	_        struct{ n int; alias }
	_        struct{ n int; in, out counters.Set }
	_        struct{ n int; array [2]counters.Set }
	_        struct{ n int; nested struct{ counters.Set } }
	_        struct{ n int; label counters.Labelled }
	_[T any] struct{ n T; generic counters.Set }
	_        pair[counters.Set]

	_        struct{ first counters.Set; n int }
	_        struct{ alone counters.Set }
	_        struct{ n int; ok bool; fits counters.Set }
	_[T any] struct{ n *T; ok bool; fits counters.Set }
	_        struct{ n int; own struct{}; paddedAnyway counters.Set }
	_        struct{ n int; snapshot counters.Counts }
)

func main() {`}})
	var out bytes.Buffer
	err := Prove(t.Context(), Options{Dir: dir, Node: "./node", CodeOnly: true, Arches: oneArch}, &out)
	if ExitCode(err) != 1 || !strings.Contains(out.String(), " 8 padded") {
		t.Errorf("want 8 padded structs, got %v\n%s", err, &out)
	}
	for _, field := range []string{"plain", "alias", "out", "array", "nested", "label", "generic", "argument"} {
		if !strings.Contains(out.String(), "last field, "+field+":") {
			t.Errorf("%s is not named", field)
		}
	}
}
