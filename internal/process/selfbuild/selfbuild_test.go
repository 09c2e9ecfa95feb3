package selfbuild

import (
	"errors"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

const pseudoVersion = "v0.0.0-20200101000000-0123456789ab"

func TestLocate(t *testing.T) {
	checkout := t.TempDir()
	builtAt := time.Now().Add(time.Hour)
	if err := os.WriteFile(filepath.Join(checkout, "go.mod"), []byte("module "+modulePath), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name, version, sum, dir string
		builtAt                 time.Time // zero: before the checkout's last change
		want                    string    // the source, or the end of the error
	}{
		{"go install", pseudoVersion, "h1:x", checkout, builtAt, modulePath + "@" + pseudoVersion},
		{"release archive", "v1.2.3", "", modulePath, builtAt, modulePath + "@v1.2.3"},
		{"checkout", pseudoVersion, "", checkout, builtAt, checkout},
		{"checkout without a version", "(devel)", "", checkout, builtAt, checkout},
		{"changed checkout", pseudoVersion, "", checkout, time.Time{}, modulePath + "@" + pseudoVersion},
		{
			"changed dirty checkout", pseudoVersion + "+dirty", "", checkout,
			time.Time{},
			"go.mod has changed since it was built",
		},
		{"deleted checkout", "(devel)", "", t.TempDir(), builtAt, "its checkout cannot be found"},
	} {
		source, err := locate(&debug.BuildInfo{Main: debug.Module{Path: modulePath, Version: tt.version, Sum: tt.sum}}, tt.dir, tt.builtAt)
		got := source.String()
		if err != nil {
			got = err.Error()
		}
		if !strings.HasSuffix(got, tt.want) {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestInheritedSettings(t *testing.T) {
	flags, env := Source{buildSettings: []debug.BuildSetting{
		{Key: "-tags", Value: "other"}, {Key: "-trimpath", Value: "true"}, {Key: "CGO_ENABLED", Value: "0"}, {Key: "GOAMD64", Value: "v3"},
	}}.inheritedSettings()
	if got, want := append(flags, env...), []string{"-trimpath=true", "-buildvcs=false", "CGO_ENABLED=0", "GOAMD64=v3"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestBuildWithoutSource(t *testing.T) {
	t.Setenv("GOPROXY", "off")
	t.Setenv("GONOPROXY", "none")
	err := Source{version: pseudoVersion}.Build(t.Context(), "cmd/msgpath", "", filepath.Join(t.TempDir(), "msgpath"))
	for _, want := range []string{"cannot download " + modulePath + "@" + pseudoVersion, "GOPROXY=off"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestCache(t *testing.T) {
	cache := t.TempDir()
	builds := func(key int, buildErr error) (built bool) {
		t.Helper()
		_, err := cachedProgram(cache, strconv.Itoa(key), func(output string) error {
			built = true
			return errors.Join(os.WriteFile(output, nil, 0o600), buildErr)
		})
		if !errors.Is(err, buildErr) {
			t.Fatalf("got %v, want %v", err, buildErr)
		}
		return built
	}
	builds(0, errors.New("interrupted"))
	for key := range maxCachedCopies {
		if !builds(key, nil) {
			t.Errorf("copy %d was used before a build succeeded", key)
		}
		if err := os.Chtimes(filepath.Join(cache, strconv.Itoa(key)), time.Time{}, time.Unix(int64(key), 0)); err != nil {
			t.Fatal(err)
		}
	}
	if builds(0, nil) {
		t.Error("a cached copy was rebuilt")
	}
	builds(maxCachedCopies, nil)
	if builds(0, nil) || !builds(1, nil) {
		t.Error("a full cache did not evict the least recently used copy")
	}
}
