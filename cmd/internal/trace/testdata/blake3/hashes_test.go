package hashes

import (
	"strconv"
	"testing"

	"github.com/zeebo/blake3"
)

// The library has separate code for one chunk, for its buffer of eight chunks, and for more.
func BenchmarkHash(b *testing.B) {
	for _, size := range []int{1000, 4000, 65000} {
		payload := make([]byte, size)
		text := string(payload)
		reused := blake3.New()
		var sum [32]byte
		for name, hash := range map[string]func(){
			"Sum256":    func() { blake3.Sum256(payload) },
			"Sum512":    func() { blake3.Sum512(payload) },
			"DeriveKey": func() { blake3.DeriveKey("context", payload, sum[:]) },
			"pieces": func() {
				reused.Reset()
				reused.WriteString(text[:300])
				reused.Write(payload[300:])
				reused.Sum(sum[:0])
			},
		} {
			b.Run(name+"-of-"+strconv.Itoa(size)+"B", func(b *testing.B) {
				for b.Loop() {
					hash()
				}
			})
		}
	}
}
