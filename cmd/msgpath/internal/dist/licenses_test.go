package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/msgpath/msgpath/internal/testutil"
)

// tree returns a directory in which each file contains "text of NAME".
func tree(t *testing.T, names ...string) string {
	t.Helper()
	files := make(fstest.MapFS)
	for _, name := range names {
		files[name] = &fstest.MapFile{Data: []byte("text of " + name)}
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, files); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestLegalFiles(t *testing.T) {
	want := []string{"COPYING", "LICENSE-MIT", "LICENSES/BSD.txt", "NOTICE", "PATENTS", "a/LICENSE", "a/b/licence.md"}
	others := []string{"README.md", "checklicense.sh", "a/b/notice_response.go", "a/b/testdata/COPYING", "unlinked/LICENSE"}
	d := dependency{tree(t, slices.Concat(want, others)...), []string{"a/b"}}
	if got, err := d.legalFiles(); err != nil || !slices.Equal(got, want) {
		t.Errorf("files %q, error %v, want %q", got, err, want)
	}
}

func TestMissingLicensesAreNamed(t *testing.T) {
	_, err := joinLicenses(map[string]dependency{
		"example.org/bare v1":     {root: tree(t, "license.go")},
		"example.org/licensed v1": {root: tree(t, "LICENSE")},
		"example.org/notice v1":   {root: tree(t, "NOTICE")},
		"example.org/part v1":     {root: tree(t, "a/LICENSE"), packageDirs: []string{".", "a"}},
	})
	if err == nil {
		t.Fatal("modules without a licence are accepted")
	}
	named := regexp.MustCompile(`example.org/\w+`).FindAllString(err.Error(), -1)
	if want := []string{"example.org/bare", "example.org/notice", "example.org/part"}; !slices.Equal(named, want) {
		t.Errorf("error %q, want one that names %q", err, want)
	}
}

func TestGoLicense(t *testing.T) {
	const vendored = "src/vendor/golang.org/x/crypto/LICENSE"
	for want, goroot := range map[string]string{
		"LICENSE": tree(t, "LICENSE", vendored),
		vendored:  tree(t, "PATENTS", vendored),
	} {
		text, err := joinLicenses(map[string]dependency{"Go": {root: goLicenseDir(goroot)}})
		if err != nil || !strings.Contains(string(text), "\n== Go: LICENSE\n\ntext of "+want+"\n") {
			t.Errorf("error %v, want the text of %s in:\n%s", err, want, text)
		}
	}
}

func TestLicensesOfEveryPlatform(t *testing.T) {
	testutil.Slow(t)
	t.Chdir("../../../..")
	for _, platform := range platforms {
		goos, goarch, _ := strings.Cut(platform, "/")
		text, err := thirdPartyLicenses(goos, goarch)
		if err != nil {
			t.Errorf("%s: %v", platform, err)
			continue
		}
		for heading, want := range map[string]bool{
			`Go: LICENSE`: true,
			`github.com/libp2p/go-libp2p v\S+: p2p/transport/websocket/LICENSE-MIT`: true,
			`github.com/prometheus/procfs v\S+: NOTICE`:                             goos == "linux",
			`github.com/msgpath/.*`:                                                 false,
			`go.uber.org/goleak .*`:                                                 false, // only tests import it
		} {
			if got := regexp.MustCompile(`(?m)^== ` + heading + `$`).Match(text); got != want {
				t.Errorf("%s: a heading matches %#q: %v, want %v", platform, heading, got, want)
			}
		}
	}
}
