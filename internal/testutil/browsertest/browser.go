package browsertest

import (
	"context"
	_ "embed" // inspect.js
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/testutil"
)

// inspect opens all of the page and returns a list of what is wrong with it.
//
//go:embed inspect.js
var inspect string

// Start starts Chromium. Without Chromium the test is skipped, but with
// MSGPATH_REQUIRE_CHROMIUM=1 it fails. Pages do not depend on the build, and are looked at
// in one.
func Start(t *testing.T) context.Context {
	t.Helper()
	if counters.Enabled {
		t.Skip("pages are the same in both builds: the production build looks at them")
	}
	program := ""
	for _, name := range []string{"google-chrome", "chromium-browser", "chromium"} {
		if found, err := exec.LookPath(name); err == nil {
			program = found
		}
	}
	if program == "" {
		if os.Getenv("MSGPATH_REQUIRE_CHROMIUM") == "1" {
			t.Fatal("Chromium is required and not in PATH")
		}
		t.Skip("NOT CHECKED IN A BROWSER: Chromium is not in PATH")
	}
	tmp := testutil.SocketDir(t, ".org.chromium.Chromium.random/SingletonSocket") // Chromium makes this in TMPDIR
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)                // seconds, where no other test is running
	t.Cleanup(cancel)
	ctx, stop := chromedp.NewExecAllocator(ctx, append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath(program), chromedp.Env("TMPDIR="+tmp), chromedp.UserDataDir(t.TempDir()), chromedp.NoSandbox, chromedp.DisableGPU)...)
	t.Cleanup(stop)
	ctx, closeTab := chromedp.NewContext(ctx)
	t.Cleanup(closeTab)
	if err := chromedp.Do(ctx); err != nil { // starts it, for all that is made of ctx
		t.Fatal(err)
	}
	return ctx
}

// Open opens a page in a window as high as any page, in the color scheme "light" or "dark".
func Open(t *testing.T, ctx context.Context, url string, width int64, scheme string) {
	t.Helper()
	media := emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}}
	if _, err := chromedp.Call(ctx, emulation.SetEmulatedMedia, media); err != nil {
		t.Fatal(err)
	}
	if err := chromedp.Do(ctx, chromedp.EmulateViewport(width, 12000), chromedp.Navigate(url)); err != nil {
		t.Fatal(err)
	}
}

// Faults returns what is wrong with the open page: texts that are too pale, cut off or on top
// of each other, and a page that is wider than its window.
func Faults(t *testing.T, ctx context.Context) []string {
	t.Helper()
	faults, err := chromedp.Run(ctx, chromedp.Evaluate[[]string](inspect))
	if err != nil {
		t.Fatal(err)
	}
	return faults
}
