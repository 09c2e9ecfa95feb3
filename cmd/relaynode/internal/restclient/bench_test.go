package restclient

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/cmd/internal/rest"
)

// BenchmarkQuery reads one full page and prints it as JSON lines, as relaynode query does.
func BenchmarkQuery(b *testing.B) {
	for _, size := range []int{200, 100_000} {
		b.Run(fmt.Sprint("payload=", size), func(b *testing.B) {
			page := rest.StorePage{StatusCode: http.StatusOK}
			for range archive.MaxPage {
				m := &rest.Message{Payload: make([]byte, size), ContentTopic: "/chat/1/room/plain"}
				_, _ = rand.Read(m.Payload)
				page.Messages = append(page.Messages, rest.Entry{Message: m})
			}
			body, err := json.Marshal(page)
			if err != nil {
				b.Fatal(err)
			}
			c := clientOf(b, func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(body) })
			b.ReportAllocs()
			for b.Loop() {
				for e, err := range c.Query(b.Context(), Query{}) {
					if err == nil {
						err = PrintJSON(io.Discard, e)
					}
					if err != nil {
						b.Fatal(err)
					}
				}
			}
		})
	}
}
