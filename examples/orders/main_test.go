package main

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/msgpath/msgpath/internal/testutil"
)

// TestMain calls main if this test binary was started as the example program, such as its shop or billing process.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "-every" {
		main()
		return
	}
	os.Exit(m.Run())
}

func TestEachOrderHasOneInvoice(t *testing.T) {
	if err := demonstrate(t.Context(), settings{orders: 50, orderInterval: time.Millisecond}); err != nil {
		t.Fatal(err)
	}
}

func TestKillsLoseAndDuplicateNothing(t *testing.T) {
	testutil.Slow(t)
	s := settings{minKills: 10, killInterval: time.Second, orderInterval: 10 * time.Millisecond}
	if err := demonstrate(t.Context(), s); err != nil {
		t.Fatal(err)
	}
}

func TestProgressIsShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		show := newProgressPrinter(&out)
		for billed := range 12 {
			show(counts{orders: 12, invoices: billed, billedOrders: billed, pendingMessages: 12 - billed})
			time.Sleep(time.Second)
		}
		const want = "5 of 12 orders are billed, and 7 messages are pending.\n10 of 12 orders are billed, and 2 messages are pending.\n"
		if out.String() != want {
			t.Errorf("got %q, want %q", out.String(), want)
		}
	})
}

// Each Go block of docs/delivery.md must be an excerpt of a tested example, apart from indentation.
func TestDocumentShowsThisCode(t *testing.T) {
	read := func(name string) string {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return strings.ReplaceAll(string(text), "\t", "")
	}
	code := read("shop.go") + read("billing.go") + read("../nats/main.go") + read("../../delivery/example_test.go")
	blocks := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(read("../../docs/delivery.md"), -1)
	if len(blocks) == 0 {
		t.Error("the page shows no code")
	}
	for _, b := range blocks {
		if !strings.Contains(code, b[1]) {
			t.Errorf("the page shows other code than the examples have:\n%s", b[1])
		}
	}
}
