// Command traced copies each of 20 buffers once and hashes it twice.
package main

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
)

func main() {
	for range 20 {
		payload := make([]byte, 2048)
		rand.Read(payload)
		payload = bytes.Clone(payload)
		sha256.Sum256(payload)
		sha256.Sum256(payload)
	}
}
