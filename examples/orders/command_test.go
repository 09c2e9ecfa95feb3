package main

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

func TestDocumentedCommand(t *testing.T) {
	page, err := os.ReadFile("../../docs/delivery.md")
	if err != nil {
		t.Fatal(err)
	}
	flags := regexp.MustCompile("`go run ./examples/orders ([^`]*)`").FindSubmatch(page)
	if flags == nil {
		t.Fatal("docs/delivery.md does not run this example")
	}
	// 25ms is the default. The flag is passed because it makes TestMain call main.
	args := append([]string{"-every", "25ms"}, strings.Fields(string(flags[1]))...)
	out, err := exec.CommandContext(t.Context(), os.Args[0], args...).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "\n1 orders, 1 invoices, 0 kills") || !strings.Contains(string(out), "0 orders lost, 0 billed twice") {
		t.Errorf("%v:\n%s", err, out)
	}
}
