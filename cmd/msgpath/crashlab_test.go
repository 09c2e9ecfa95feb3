package main

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/verdict"
)

// TestCrashlabServe: the page is at the printed address until the command is interrupted.
func TestCrashlabServe(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	r, w := io.Pipe()
	code := make(chan int)
	go func() { code <- run(ctx, []string{"crashlab", "serve", "--listen", "127.0.0.1:0"}, w, os.Stderr) }()
	line, err := bufio.NewReader(r).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	url, _, _ := strings.Cut(line, " ")
	response, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	page, err := io.ReadAll(response.Body)
	if closeErr := response.Body.Close(); err != nil || closeErr != nil || !strings.Contains(string(page), "<h1>") {
		t.Errorf("%s: %d bytes, %v", url, len(page), err)
	}
	cancel()
	if got := <-code; got != verdict.ExitOK {
		t.Errorf("exit code %d, want %d", got, verdict.ExitOK)
	}
}
