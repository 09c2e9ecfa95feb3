// Package inbox decodes, hashes and copies each letter. With BEFORE set it does more.
package inbox

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"io"
	"os"
	"strings"
	"testing"
)

type letter struct{ To, Text string }

var kept []byte

func parse(wire []byte) (l letter, err error) { return l, json.Unmarshal(wire, &l) }

func receive(wire []byte, before bool) {
	parse(wire)
	sha256.Sum256(wire)
	if before {
		parse(wire)
		kept, _ = io.ReadAll(bytes.NewReader(wire))
	} else {
		kept = bytes.Clone(wire)
	}
}

func BenchmarkReceive(b *testing.B) {
	wire, before := []byte(`{"To":"me","Text":"`+strings.Repeat("t", 2000)+`"}`), os.Getenv("BEFORE") != ""
	for b.Loop() {
		receive(wire, before)
	}
}
