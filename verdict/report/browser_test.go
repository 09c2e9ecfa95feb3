package report

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/internal/testutil/browsertest"
)

// look opens a file in a window and returns what is wrong with it.
func look(t *testing.T, ctx context.Context, file string, width int64, scheme string) []string {
	t.Helper()
	browsertest.Open(t, ctx, "file://"+file, width, scheme)
	return browsertest.Faults(t, ctx)
}

// TestBrowser looks at each page and picture as readers would.
func TestBrowser(t *testing.T) {
	ctx := browsertest.Start(t)
	for name, p := range pages(t) {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "page.html"), written(t, WriteHTML, p), 0o644); err != nil {
			t.Fatal(err)
		}
		for _, width := range []int64{360, 1280} {
			for _, scheme := range []string{"light", "dark"} {
				t.Run(fmt.Sprintf("%s/%d/%s", name, width, scheme), func(t *testing.T) {
					for _, fault := range look(t, ctx, filepath.Join(dir, "page.html"), width, scheme) {
						if !strings.HasPrefix(name, "hostile") || !strings.HasSuffix(fault, "is cut off") { // a long name ends with "…" and is whole in the table
							t.Error(fault)
						}
					}
				})
			}
		}
		if name == "empty" {
			continue
		}
		if err := WritePictures(dir, p); err != nil {
			t.Fatal(err)
		}
		pictures, _ := filepath.Glob(dir + "/*.svg")
		for _, picture := range pictures {
			t.Run(name+"/"+filepath.Base(picture), func(t *testing.T) {
				for _, fault := range look(t, ctx, picture, 1280, "light") {
					t.Error(fault)
				}
			})
		}
	}
}

// TestBrowserFinds: the checks above find what they are for.
func TestBrowserFinds(t *testing.T) {
	ctx := browsertest.Start(t)
	for want, body := range map[string]string{
		"wider than the screen": `<p style="width:2000px">a</p>`,
		"contrast":              `<p style="color:#999">too light</p>`,
		"cut off":               `<p style="width:20px;overflow:hidden;white-space:nowrap">too long for it</p>`,
		"before":                `<div class="charts">b</div><h1>a</h1>`,
		"on top of":             `<svg viewBox="0 0 99 99" width="99" height="99"><text x="9" y="50">one</text><text x="12" y="52">two</text></svg>`,
		"outside":               `<svg viewBox="0 0 99 99" width="99" height="99"><text x="90" y="50">outside</text></svg>`,
		"does not open":         `<details><summary>s</summary><p style="display:none">a</p></details>`,
		"no text":               ``,
	} {
		t.Run(want, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "bad.html")
			if err := os.WriteFile(file, []byte("<!doctype html><body style='background:#fff'>"+body), 0o644); err != nil {
				t.Fatal(err)
			}
			if faults := fmt.Sprint(look(t, ctx, file, 360, "light")); !strings.Contains(faults, want) {
				t.Errorf("found %q, want %q", faults, want)
			}
		})
	}
}
