package trace

import (
	"fmt"
	"strings"
	"testing"
)

func TestParseGo(t *testing.T) {
	for args, want := range map[string]string{
		"-C test build .":  "{[-C test] build [.]}",
		"build -C=run -v":  "{[-C=run] build [-v]}",
		"--C build test x": "{[--C build] test [x]}",
		"mod why test":     "{[] mod [why test]}",
		"-C":               "{[-C]  []}",
	} {
		if got := fmt.Sprint(parseGo(strings.Fields(args))); got != want {
			t.Errorf("%s: got %s, want %s", args, got, want)
		}
	}
}

func TestPrintsJSON(t *testing.T) {
	for args, want := range map[string]bool{"test -json": true, "test --json=true .": true, "test -json=false": false, "test -args -json": false, "run . -json": false} {
		if PrintsJSON(strings.Fields(args), "") != want {
			t.Errorf("%s: want %v", args, want)
		}
	}
	if !PrintsJSON([]string{"test"}, "-mod=mod -json") {
		t.Error("GOFLAGS is ignored")
	}
}

// The progress display runs the command again with -n, which would empty the profile that the real one is writing.
func TestNoDryRunIfItWouldTruncateAFile(t *testing.T) {
	for _, tt := range []struct {
		args, flags string
		want        bool
	}{
		{"test -cover ./...", "-mod=mod", true},
		{"test -coverprofile=c.out ./...", "", false},
		{"test ./... --test.coverprofile c.out", "", false},
		{"test", "-mod=mod '-coverprofile=my files/c.out'", false},
		{"build -debug-trace=build.json", "", false},
	} {
		if got := parseGo(strings.Fields(tt.args)).canDryRunSafely(tt.flags); got != tt.want {
			t.Errorf("%s with GOFLAGS=%s: got %v", tt.args, tt.flags, got)
		}
	}
}

func TestIsTooOldParsesVendorReleases(t *testing.T) {
	for release, want := range map[string]bool{
		"go1.25.3 X:nodwarf5": false, "go1.26.2 (Red Hat 1.26.2-1.el9)": false, "go1.26.0-X:nodwarf5": false, "devel go1.28-0123abc Mon": false,
		"go1.23.9": true, "go1.22.1 X:boringcrypto": true,
	} {
		if isTooOld(release) != want {
			t.Errorf("%s: want %v", release, want)
		}
	}
}

func TestBuildDir(t *testing.T) {
	for args, want := range map[string]string{"test .": ". true", "-C a build": "a true", "run -C=b .": "b true", "-C c vet": "c false"} {
		if dir, builds := BuildDir(strings.Fields(args)); fmt.Sprint(dir, " ", builds) != want {
			t.Errorf("%s: got %s and %v, want %s", args, dir, builds, want)
		}
	}
}

func TestQuoteWord(t *testing.T) {
	for path, want := range map[string]string{`/o'brien/m`: `/o'brien/m`, `/a b/m`: `'/a b/m'`, `/pat o'brien/m`: `"/pat o'brien/m"`, `/a "b" c's`: ""} {
		if got, err := quoteWord(path); got != want || (err != nil) != (want == "") {
			t.Errorf("%s: got %s, %v", path, got, err)
		}
	}
}
