package relay

import (
	"fmt"
	"testing"

	"example.org/relay/notes"
)

func BenchmarkHandle(b *testing.B) {
	for i := 0; b.Loop(); i++ {
		if _, err := notes.Handle(fmt.Appendf(nil, `{"Body":"%04000d"}`, i)); err != nil {
			b.Fatal(err)
		}
	}
}
