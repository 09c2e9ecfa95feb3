package rest

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

var entry = Entry{Message: &Message{Payload: []byte("hi"), ContentTopic: "chat"}}

func clientOf(t *testing.T, handler http.HandlerFunc) *Client {
	web := httptest.NewServer(handler)
	t.Cleanup(web.Close)
	c, err := NewClient(web.Listener.Addr().String(), "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func TestClientWaitsOutARateLimit(t *testing.T) {
	t.Parallel()
	var requests atomic.Int32
	c := clientOf(t, func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1)%3 != 0 {
			w.WriteHeader(http.StatusTooManyRequests)
		}
		io.WriteString(w, `{"messageHash":"0x01","statusCode":200}`)
	})
	if _, err := c.Publish(t.Context(), entry); err != nil {
		t.Error(err)
	}
	if err := lastError(c.Query(t.Context(), Query{})); err != nil || requests.Load() != 6 {
		t.Errorf("error %v after %d requests, want none after 6", err, requests.Load())
	}
}

func TestPublishRefusesATopicThatJSONWouldChange(t *testing.T) {
	c := fake(t, 200, `{"messageHash":"0x01"}`)
	if _, err := c.Publish(t.Context(), Entry{Message: &Message{ContentTopic: "caf\xe9"}}); statusOf(err) != 400 {
		t.Errorf("error %v, want status 400", err)
	}
}

func TestPublishSaysWhenTheOutcomeIsUnknown(t *testing.T) {
	c := clientOf(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	if _, err := c.Publish(t.Context(), entry); err == nil || !strings.Contains(err.Error(), "may have been published") {
		t.Errorf("error %v", err)
	}
}
