package main

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/msgpath/msgpath/internal/testutil"
)

// TestMain is also the main function of the shop and of billing, which are this program.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "-every" {
		main()
		return
	}
	os.Exit(m.Run())
}

func TestEachOrderHasOneInvoice(t *testing.T) {
	if err := demonstrate(t.Context(), settings{orders: 50, every: time.Millisecond}); err != nil {
		t.Fatal(err)
	}
}

func TestKillsLoseAndDoubleNothing(t *testing.T) {
	testutil.Slow(t)
	if err := demonstrate(t.Context(), settings{kills: 10, gap: time.Second, every: 10 * time.Millisecond}); err != nil {
		t.Fatal(err)
	}
}

// docs/delivery.md shows functions as they are here.
func TestDocumentShowsThisCode(t *testing.T) {
	var code string
	for _, name := range []string{"main.go", "shop.go", "billing.go", "../../docs/delivery.md"} {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if strings.HasSuffix(name, ".go") {
			code += string(text)
			continue
		}
		blocks := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(string(text), -1)
		if len(blocks) == 0 {
			t.Errorf("%s shows no code", name)
		}
		for _, b := range blocks {
			if !strings.Contains(code, b[1]) {
				t.Errorf("%s shows other code than this example has:\n%s", name, b[1])
			}
		}
	}
}
