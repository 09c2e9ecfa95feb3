package install

import (
	"os"
	"path/filepath"
	"testing"
)

// oldestGo is the version that the module counters promises to build with.
const oldestGo = "1.23"

// outsideWorkspace returns a shell in which go sees one module, as it does for a user.
func outsideWorkspace(dir string) shell {
	return shell{dir: dir}.with("GOWORK=off", "GOPROXY=off", "GOFLAGS=")
}

// The compiler rejects language features newer than go.mod's go line, and vet's stdversion rejects newer library API.
func TestCountersNeedsNoNewerGo(t *testing.T) {
	counters := outsideWorkspace(filepath.Join(root, "counters"))
	if declared := counters.run(t, "go list -m -f '{{.GoVersion}}'"); declared != oldestGo {
		t.Fatalf("counters/go.mod declares go %s, want %s", declared, oldestGo)
	}
	for _, tags := range []string{"", "msgpathcounters"} {
		counters.with("GOFLAGS=-tags="+tags).run(t, "go build ./...; go vet -stdversion ./...")
	}
}

// A module that declares oldestGo can import counters without raising its go line. Its benchmarks run through
// go test, because only that exercises sub-benchmarks and -count.
func TestCountersInOlderModule(t *testing.T) {
	source, err := filepath.Abs(filepath.Join(root, "counters"))
	if err != nil {
		t.Fatal(err)
	}
	user := outsideWorkspace(t.TempDir()).with("SOURCE="+source, "COUNTERS="+module+"/counters")
	if err := os.CopyFS(user.dir, os.DirFS("testdata/pair")); err != nil {
		t.Fatal(err)
	}
	user.run(t, `go mod init example.org/pair; go mod edit -go=`+oldestGo+` -replace="$COUNTERS=$SOURCE"; go mod tidy`)
	match(t, read(t, user.dir, "go.mod"), `^go `+oldestGo+`$`, `^require `+module+`/counters `)

	user.run(t, "go test -vet=off -tags=msgpathcounters -bench=. -benchtime=10x -count=2",
		`^(BenchmarkPair/plain.* 2\.000 decodes/op.*\n){2}(BenchmarkPair/extra.* 3\.000 decodes/op.*\n){2}PASS`)
}
