package rest

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
)

func TestBusyServer(t *testing.T) {
	t.Parallel()
	a := start(t, wakuNode(), Options{})
	entered, finish := make(chan struct{}), make(chan struct{})
	var slow sync.WaitGroup
	defer slow.Wait()
	defer close(finish)
	occupy := func(pattern string, n int) {
		r := route{pattern, func(*Server, http.ResponseWriter, *http.Request) error {
			entered <- struct{}{}
			<-finish
			return nil
		}, running}
		for range n {
			slow.Go(func() { _ = a.serve(r, httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil)) })
			<-entered
		}
	}
	impatient, cancel := context.WithCancel(t.Context())
	cancel()
	expect := func(path string, code int, text string) {
		w := httptest.NewRecorder()
		a.ServeHTTP(w, httptest.NewRequestWithContext(impatient, "GET", "http://localhost"+path, nil))
		answer{t, path, w.Code, w.Header(), w.Body.String()}.has(code, text)
	}
	occupy("GET "+StorePath, 8)
	expect(StorePath, 503, "busy with 8 other")
	occupy("GET /info", 128)
	expect("/info", 503, "busy with 128 other")
	expect("/health", 200, "READY")
}
