package rest

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
)

// writeRecorder also records the length of its longest write.
type writeRecorder struct {
	*httptest.ResponseRecorder
	longestWrite int
}

func (w *writeRecorder) Write(b []byte) (int, error) {
	w.longestWrite = max(w.longestWrite, len(b))
	return w.ResponseRecorder.Write(b)
}

func TestAnswerIsWrittenAsItIsEncoded(t *testing.T) {
	const numMessages, payloadSize = 40, 100_000
	m := &Message{Payload: make([]byte, payloadSize), ContentTopic: "<a&b>\u2028\xff", Proof: new([]byte)}
	page := StorePage{Messages: slices.Repeat([]Entry{{Message: m}}, numMessages)}
	var want bytes.Buffer
	if err := json.NewEncoder(&want).Encode(page); err != nil {
		t.Fatal(err)
	}

	w := &writeRecorder{ResponseRecorder: httptest.NewRecorder()}
	writeJSON(w, http.StatusOK, page)
	if !bytes.Equal(w.Body.Bytes(), want.Bytes()) {
		t.Errorf("the answer has %d bytes, which differ from the %d of a json.Encoder", w.Body.Len(), want.Len())
	}
	if w.longestWrite > want.Len()/2 {
		t.Errorf("one write has %d of the answer's %d bytes", w.longestWrite, want.Len())
	}
}
