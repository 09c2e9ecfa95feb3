package message_test

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/zeebo/blake3"

	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

func readTestdata(t testing.TB, name string, v any) {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(b, v); err != nil {
		t.Fatalf("testdata/%s: %v", name, err)
	}
}

func unhex(t testing.TB, s string) []byte {
	t.Helper()
	b, err := hex.DecodeString(s)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// hashVector is a row of testdata/waku_message_hash_vectors.json.
type hashVector struct {
	ID           string  `json:"id"`
	PubsubTopic  string  `json:"pubsub_topic"`
	PayloadHex   string  `json:"payload_hex"`
	ContentTopic string  `json:"content_topic"`
	MetaHex      *string `json:"meta_hex"` // null: absent
	Timestamp    int64   `json:"timestamp"`
	SHA256Hex    string  `json:"sha256_hex"`
}

func hashVectors(t testing.TB) []hashVector {
	t.Helper()
	var file struct{ Vectors []hashVector }
	readTestdata(t, "waku_message_hash_vectors.json", &file)
	if len(file.Vectors) != 13 {
		t.Fatalf("%d vectors, want 13", len(file.Vectors))
	}
	return file.Vectors
}

func (v hashVector) message(t testing.TB) *pb.WakuMessage {
	t.Helper()
	m := &pb.WakuMessage{
		Payload:      unhex(t, v.PayloadHex),
		ContentTopic: v.ContentTopic,
		Timestamp:    new(v.Timestamp),
	}
	if v.MetaHex != nil {
		m.Meta = unhex(t, *v.MetaHex)
	}
	return m
}

// See js-waku#1982 and #1985, where an implementation left the timestamp out of the hash, and the published vectors
// disagreed with the RFC's text.
func TestWakuSHA256Vectors(t *testing.T) {
	for _, v := range hashVectors(t) {
		t.Run(v.ID, func(t *testing.T) {
			m := v.message(t)
			if got := message.WakuSHA256.Sum(v.PubsubTopic, m).String(); got != v.SHA256Hex {
				t.Errorf("Sum = %s, want %s", got, v.SHA256Hex)
			}
			wire, err := proto.Marshal(m)
			if err != nil {
				t.Fatal(err)
			}
			for _, d := range decoders {
				decoded, err := d.Decode(wire)
				if err != nil {
					t.Fatalf("%v: %v", d, err)
				}
				if got := message.WakuSHA256.Sum(v.PubsubTopic, decoded).String(); got != v.SHA256Hex {
					t.Errorf("after %v decode: Sum = %s, want %s", d, got, v.SHA256Hex)
				}
			}
		})
	}
}

// SIMD code can give wrong hashes, as it did with one compiler (BLAKE3#271 and #392). The library picks its fastest
// implementation, so this test selects the others by environment variable. BLAKE3_PUREGO acts like the build tag
// purego.
func TestBlake3OnEveryPath(t *testing.T) {
	tests := []string{"TestBlake3Vectors"}
	if !testing.Short() {
		tests = append(tests, "TestDigestsAroundChunks")
	}
	for _, env := range [][]string{
		{"BLAKE3_DISABLE_AVX512=1", "BLAKE3_DISABLE_SVE2=1"},
		{"BLAKE3_DISABLE_AVX512=1", "BLAKE3_DISABLE_AVX2=1"},
		{"BLAKE3_PUREGO=1"},
	} {
		cmd := exec.Command(os.Args[0], "-test.run=^("+strings.Join(tests, "|")+")$", "-test.v")
		cmd.Env = append(os.Environ(), env...)
		out, err := cmd.CombinedOutput()
		if err != nil || strings.Count(string(out), "--- PASS: ") != len(tests) {
			t.Errorf("with %s: %v\n%s", env, err, out)
		}
	}
}

// Hashes are stored, so they must not depend on the processor or the library version. SIMD code hashes several 1 KiB
// chunks at once and the remainder separately. So try sizes around each chunk boundary, to beyond the maximum
// message size.
func TestDigestsAroundChunks(t *testing.T) {
	const want = "3725f982d84479d2fb825cc5bdff527795f45745660d69158e0b264b141bec94" // from blake3 v0.2.4 without SIMD
	input := make([]byte, 161<<10)
	for i := range input {
		input[i] = byte(i % 251)
	}
	all := sha256.New()
	for chunks := range 161 {
		for _, more := range []int{-64, -1, 0, 1, 64} {
			start := chunks % 8 // vary the payload's alignment
			digest := message.DigestPayload(input[start : start+max(0, chunks<<10+more)])
			all.Write(digest[:])
		}
	}
	if got := hex.EncodeToString(all.Sum(nil)); got != want {
		t.Errorf("the digests have the checksum %s, want %s", got, want)
	}
}

// The BLAKE3 library must reproduce the official test vectors.
func TestBlake3Vectors(t *testing.T) {
	var file struct {
		Key           string `json:"key"`
		ContextString string `json:"context_string"`
		Cases         []struct {
			InputLen  int    `json:"input_len"`
			Hash      string `json:"hash"`
			KeyedHash string `json:"keyed_hash"`
			DeriveKey string `json:"derive_key"`
		} `json:"cases"`
	}
	readTestdata(t, "blake3_test_vectors.json", &file)
	if len(file.Cases) < 30 {
		t.Fatalf("%d cases, want the official file's 35", len(file.Cases))
	}
	keyed, err := blake3.NewKeyed([]byte(file.Key))
	if err != nil {
		t.Fatal(err)
	}
	plain, derive := blake3.New(), blake3.NewDeriveKey(file.ContextString)
	for _, c := range file.Cases {
		input := make([]byte, c.InputLen)
		for i := range input {
			input[i] = byte(i % 251)
		}
		checkBlake3(t, "hash", plain, input, c.Hash)
		checkBlake3(t, "keyed_hash", keyed, input, c.KeyedHash)
		checkBlake3(t, "derive_key", derive, input, c.DeriveKey)
	}
}

// checkBlake3 feeds input whole and in uneven pieces, as the message hash does,
// and compares the extended output.
func checkBlake3(t *testing.T, mode string, h *blake3.Hasher, input []byte, want string) {
	t.Helper()
	for _, piece := range []int{len(input) + 1, 1000, 8191} {
		h.Reset()
		for rest := input; len(rest) > 0; {
			n := min(piece, len(rest))
			_, _ = h.Write(rest[:n])
			rest = rest[n:]
		}
		if got := hex.EncodeToString(h.Sum(nil)); got != want[:64] {
			t.Errorf("%s of %d bytes in pieces of %d: Sum = %s, want %s", mode, len(input), piece, got, want[:64])
		}
	}
	// Sum changes the Hasher's state, so start again to read the extended output.
	h.Reset()
	_, _ = h.Write(input)
	out := make([]byte, len(want)/2)
	if _, err := h.Digest().Read(out); err != nil {
		t.Fatal(err)
	}
	if got := hex.EncodeToString(out); got != want {
		t.Errorf("%s of %d bytes: %s, want %s", mode, len(input), got, want)
	}
}
