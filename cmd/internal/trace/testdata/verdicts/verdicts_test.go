// Package verdicts is a benchmark whose true counts are known. WORK lists what happens to each
// message besides a decode and a hash; a name that ends in /5 happens to every fifth.
package verdicts

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var (
	work    = strings.Fields(os.Getenv("WORK"))
	size, _ = strconv.Atoi(cmp.Or(os.Getenv("BYTES"), "3000"))
	kept    []byte
	text    string

	edKey    = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	ecKey, _ = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	macs     = []interface {
		io.Writer
		Reset()
		Sum([]byte) []byte
	}{hmac.New(sha256.New, []byte("in")), hmac.New(sha256.New, []byte("out"))}
	compressor = gzip.NewWriter(nil)
)

var (
	journal       []byte
	journalBuffer bytes.Buffer
	jobs          = make(chan []byte) // to the worker, and back
)

func init() {
	go func() {
		for wire := range jobs {
			parse(wire, new(parcel))
			jobs <- wire
		}
	}()
}

type parcel struct{ Serial, Body string }

type probing parcel

func (p *probing) UnmarshalJSON(wire []byte) error { return json.Unmarshal(wire, (*parcel)(p)) }

func parse(wire []byte, into any) {
	if err := json.Unmarshal(wire, into); err != nil {
		panic(err)
	}
}

func inGoroutine(f func()) {
	done := make(chan struct{})
	go func() { f(); close(done) }()
	<-done
}

func mac(key int, wire []byte) {
	macs[key].Reset()
	macs[key].Write(wire)
	macs[key].Sum(nil)
}

func sign(wire []byte) []byte {
	digest := sha256.Sum256(wire[1:])
	signature, _ := ecdsa.SignASN1(rand.Reader, ecKey, digest[:])
	return signature
}

func verify(wire, signature []byte) {
	digest := sha256.Sum256(wire[1:])
	ecdsa.VerifyASN1(&ecKey.PublicKey, digest[:], signature)
}

func checkDigest(wire []byte, times int) {
	for range times {
		ecdsa.VerifyASN1(&ecKey.PublicKey, wire[:32], nil)
	}
}

var extras = map[string]func(wire []byte){
	"decode":     func(wire []byte) { parse(wire, new(parcel)) },
	"encode":     func(wire []byte) { kept, _ = json.Marshal(wire) },
	"hash":       func(wire []byte) { sha256.Sum256(wire) },
	"small-hash": func(wire []byte) { sha256.Sum256(wire[:64]) },
	"gzip":       func(wire []byte) { compressor.Reset(io.Discard); compressor.Write(wire); compressor.Close() },
	"clone":      func(wire []byte) { kept = bytes.Clone(wire) },
	"copy":       func(wire []byte) { kept = make([]byte, len(wire)); copy(kept, wire) },
	"small-copy": func(wire []byte) { kept = append([]byte(nil), wire[:len(wire)%7+64]...) },
	"append":     func(wire []byte) { kept = append([]byte(nil), wire...) },
	"string":     func(wire []byte) { text = string(wire) },
	"buffer":     func(wire []byte) { new(bytes.Buffer).Write(wire) },
	"readall":    func(wire []byte) { kept, _ = io.ReadAll(bytes.NewReader(wire)) },
	"printf":     func(wire []byte) { fmt.Fprintf(io.Discard, "%s", wire) },
	"far-copy":   func(wire []byte) { inGoroutine(func() { kept = slices.Clone(wire) }) },
	"far-hash":   func(wire []byte) { inGoroutine(func() { sha256.Sum256(wire) }) },
	"grow": func(wire []byte) {
		kept = nil
		for piece := range slices.Chunk(wire, 100) {
			kept = append(kept, piece...)
		}
	},
	"chunks": func(wire []byte) {
		for piece := range slices.Chunk(wire, 500) {
			crc32.ChecksumIEEE(piece)
		}
	},
	"hash-head":    func(wire []byte) { crc32.ChecksumIEEE(wire[:100]) },
	"hash-all":     func(wire []byte) { crc32.ChecksumIEEE(wire) },
	"copy-head":    func(wire []byte) { kept = bytes.Clone(wire[:100]) },
	"hash-doubled": func(wire []byte) { h := sha256.New(); h.Write(wire); h.Write(wire); h.Sum(nil) },
	"hash-once":    func(wire []byte) { h := sha256.New(); h.Write(wire); h.Sum(nil) },
	"log":          func(wire []byte) { journal = append(journal, wire...) },
	"log-buffer":   func(wire []byte) { journalBuffer.Write(wire) },
	"lines":        func(wire []byte) { bufio.NewReader(bytes.NewReader(wire)).ReadBytes('\n') },
	"worker":       func(wire []byte) { jobs <- wire; <-jobs },
	"two-macs":     func(wire []byte) { mac(0, wire); mac(1, wire) },
	"same-mac":     func(wire []byte) { mac(0, wire); mac(0, wire) },
	"peer":         func(wire []byte) { inGoroutine(func() { parse(bytes.Clone(wire), new(parcel)) }) },
	"sign-check":   func(wire []byte) { verify(wire, sign(wire)) },
	"check-twice": func(wire []byte) {
		signature := ed25519.Sign(edKey, wire)
		for range 2 {
			ed25519.Verify(edKey.Public().(ed25519.PublicKey), wire, signature)
		}
	},
	"check-digest":  func(wire []byte) { checkDigest(wire, 1) },
	"check-digests": func(wire []byte) { checkDigest(wire, 10) },
	"check-two-keys": func(wire []byte) {
		signature := ed25519.Sign(edKey, wire)
		for _, key := range []ed25519.PublicKey{edKey.Public().(ed25519.PublicKey), ed25519.PublicKey(wire[:32])} {
			ed25519.Verify(key, wire, signature)
		}
	},
}

func handle(i int, wire []byte) {
	switch {
	case slices.Contains(work, "proxy"): // neither decodes nor hashes, and copies a header
		fmt.Fprintf(io.Discard, "%s", wire[:100])
	case slices.Contains(work, "nested"):
		parse(wire, new(probing))
		sha256.Sum256(wire)
	default:
		parse(wire, new(parcel))
		sha256.Sum256(wire)
	}
	for _, name := range work {
		if name, fifth := strings.CutSuffix(name, "/5"); extras[name] != nil && (!fifth || i%5 == 4) {
			extras[name](wire)
		}
	}
}

// renamed does what handle does, in another order and partly in another goroutine.
func renamed(_ int, wire []byte) {
	sha256.Sum256(wire)
	inGoroutine(func() { json.Unmarshal(wire, new(parcel)) })
}

// messages returns a function that handles message i.
func messages(b *testing.B) func(i int) {
	wire := []byte(`{"Serial":"100000","Body":"` + strings.Repeat("b", size) + `"}`)
	handler, distinct := handle, 1<<30
	if slices.Contains(work, "renamed") {
		handler = renamed
	}
	if slices.Contains(work, "sized") {
		b.SetBytes(int64(len(wire)))
	}
	if slices.Contains(work, "equal") {
		distinct = 1
	}
	setUp := func() {
		for range 300 {
			extras["decode"](wire)
			extras["clone"](wire)
		}
	}
	journal, journalBuffer = nil, bytes.Buffer{}
	for i := 0; i < 300 && slices.Contains(work, "warm-up"); i++ {
		extras["worker"](wire)
	}
	if slices.Contains(work, "set-up") {
		setUp()
	}
	return func(i int) {
		if i == 0 && slices.Contains(work, "lazy") || i == 12 && slices.Contains(work, "late") {
			setUp()
		}
		strconv.AppendInt(wire[:len(`{"Serial":"`)], int64(100_000+i%distinct), 10)
		handler(i, wire)
	}
}

func BenchmarkLoop(b *testing.B) {
	next := messages(b)
	for i := 0; b.Loop(); i++ {
		next(i)
	}
}

func BenchmarkN(b *testing.B) {
	next := messages(b)
	for i := range b.N {
		next(i)
	}
}
