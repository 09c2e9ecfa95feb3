package enr

import (
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/decred/dcrd/dcrec/secp256k1/v4"
	"github.com/decred/dcrd/dcrec/secp256k1/v4/ecdsa"
	"github.com/google/go-cmp/cmp"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/multiformats/go-multiaddr"
	"golang.org/x/crypto/sha3"
	"pgregory.net/rapid"
)

// The example of EIP-778: sequence number 1, address 127.0.0.1, UDP port 30303.
const (
	exampleKey    = "b71c71a67e1177ad4e901695e1b4b9ee17ae16c6668d313eac2f96dbcda3f291"
	examplePublic = "03ca634cae0d49acb401d8a4c6b6fe8c55b70d115bf400769cc1400f3258cd3138"
	exampleRecord = "enr:-IS4QHCYrYZbAKWCBRlAy5zzaDZXJBGkcnh4MHcBFZntXNFrdvJjX04jRzjzCBOonrkTfj499SZuOh8R33Ls8RRcy5wBgmlkgnY0gmlwhH8AAAGJc2VjcDI1NmsxoQPKY0yuDUmstAHYpMa2_oxVtw0RW_QAdpzBQA8yWM0xOIN1ZHCCdl8"
)

func privateKey() *secp256k1.PrivateKey { return secp256k1.PrivKeyFromBytes(unhex(exampleKey)) }

func unhex(s string) []byte {
	b, _ := hex.DecodeString(s)
	return b
}

func addrs(texts ...string) (all []multiaddr.Multiaddr) {
	for _, s := range texts {
		all = append(all, multiaddr.StringCast(s))
	}
	return all
}

func firstShards(n int) (shards []uint16) {
	for i := range n {
		shards = append(shards, uint16(i))
	}
	return shards
}

// split cuts the first RLP item off b. It shares no code with the encoder and takes only canonical forms.
func split(t rapid.TB, b []byte, wantList bool) (item, rest []byte) {
	t.Helper()
	first := int(b[0])
	if (first >= 0xc0) != wantList {
		t.Fatalf("item %x: list = %v", b, !wantList)
	}
	if first < 0x80 {
		return b[:1], b[1:]
	}
	size, start, minSize := first&0x3f, 1, 0
	switch size {
	case 56:
		size, start, minSize = int(b[1]), 2, 56
	case 57:
		size, start, minSize = int(b[1])<<8|int(b[2]), 3, 256
	}
	if size < minSize || first == 0x81 && b[1] < 0x80 {
		t.Fatalf("item %x is not canonical", b)
	}
	return b[start : start+size], b[start+size:]
}

// decode verifies a record as a peer does. It returns the record's values in hex, with the sequence number under "seq",
// and the record's size.
func decode(t rapid.TB, text string) (values map[string]string, size int) {
	t.Helper()
	encoded, ok := strings.CutPrefix(text, "enr:")
	raw, err := base64.RawURLEncoding.Strict().DecodeString(encoded)
	if !ok || err != nil || len(raw) > 300 {
		t.Fatalf("%s: prefix %v, %d bytes, error %v", text, ok, len(raw), err)
	}
	items, rest := split(t, raw, true)
	signature, content := split(t, items, false)
	if len(rest) != 0 || len(signature) != 64 {
		t.Fatalf("%d bytes after the record, %d of signature", len(rest), len(signature))
	}
	seq, rest := split(t, content, false)
	values = map[string]string{"seq": hex.EncodeToString(seq)}
	for last := ""; len(rest) > 0; {
		var k, v []byte
		k, rest = split(t, rest, false)
		v, rest = split(t, rest, false)
		if string(k) <= last {
			t.Fatalf("key %q after %q", k, last)
		}
		last, values[string(k)] = string(k), hex.EncodeToString(v)
	}

	h := sha3.NewLegacyKeccak256()
	if len(content) > 55 {
		h.Write([]byte{0xf8, byte(len(content))})
	} else {
		h.Write([]byte{0xc0 + byte(len(content))})
	}
	h.Write(content)
	public, err := secp256k1.ParsePubKey(unhex(values["secp256k1"]))
	var r, s secp256k1.ModNScalar
	r.SetByteSlice(signature[:32])
	s.SetByteSlice(signature[32:])
	if err != nil || s.IsOverHalfOrder() || !ecdsa.NewSignature(&r, &s).Verify(h.Sum(nil), public) {
		t.Fatalf("%s: bad signature (key: %v)", text, err)
	}
	return values, len(raw)
}

func TestPublishedExample(t *testing.T) {
	p := identityPairs(privateKey())
	p["ip"], p["udp"] = []byte{127, 0, 0, 1}, uintBytes(30303)
	if got := p.sign(privateKey(), 1); got != exampleRecord {
		t.Errorf("got  %s\nwant %s", got, exampleRecord)
	}
	got, _ := decode(t, exampleRecord)
	want := map[string]string{"seq": "01", "id": "7634", "ip": "7f000001", "secp256k1": examplePublic, "udp": "765f"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the test's decoder (-want +got):\n%s", diff)
	}
}

func TestSign(t *testing.T) {
	long := "/dns4/" + strings.Repeat("a", 60) + ".example.org/tcp/443/wss"
	tests := map[string]struct {
		record  Record
		want    map[string]string
		omitted []multiaddr.Multiaddr
	}{
		"light client": {record: Record{Cluster: 3}, want: map[string]string{"seq": "", "waku2": "00"}},
		"service node": {
			record: Record{
				Seq: 256, Services: Relay | Store | Filter | LightPush, Cluster: 42, Shards: []uint16{1023, 0, 0},
				Addrs: addrs("/ip4/1.2.3.4/udp/9/quic-v1", "/dns4/a.org/tcp/443/wss", "/ip4/1.2.3.4/tcp/60000", "/ip6/::1/tcp/80", "/ip4/1.2.3.4/tcp/60000"),
			},
			want: map[string]string{
				"seq": "0100", "waku2": "0f", "rs": "002a" + "02" + "0000" + "03ff",
				"ip": "01020304", "tcp": "ea60", "ip6": "00000000000000000000000000000001", "tcp6": "50",
				"multiaddrs": "000c" + "3605612e6f7267" + "0601bb" + "de03" + "000b" + "0401020304" + "91020009" + "cd03",
			},
		},
		"the widest reach gets the ip key": {
			record: Record{Services: Store, Addrs: addrs("/ip4/127.0.0.1/tcp/1", "/ip4/10.0.0.1/tcp/2", "/ip4/1.2.3.4/tcp/3")},
			want: map[string]string{
				"seq": "", "waku2": "02", "ip": "01020304", "tcp": "03",
				"multiaddrs": "0008" + "040a000001060002" + "0008" + "047f000001060001",
			},
		},
		"bitmap leaves room for short addresses": {
			record: Record{
				Seq: math.MaxUint64, Services: Relay | LightPush, Cluster: 0xffff, Shards: append(firstShards(63), 1016),
				Addrs: addrs(long, "/ip4/10.0.0.1/tcp/2"),
			},
			want: map[string]string{
				"seq": "ffffffffffffffff", "waku2": "09", "ip": "0a000001", "tcp": "02",
				"rsv": "ffff" + "ffffffffffffff7f" + strings.Repeat("00", 119) + "01",
			},
			omitted: addrs(long),
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			text, omitted, err := Sign((*crypto.Secp256k1PrivateKey)(privateKey()), tt.record)
			if err != nil || !slices.EqualFunc(omitted, tt.omitted, multiaddr.Multiaddr.Equal) {
				t.Fatalf("omitted %v, error %v; want %v", omitted, err, tt.omitted)
			}
			tt.want["id"], tt.want["secp256k1"] = "7634", examplePublic
			got, _ := decode(t, text)
			if diff := cmp.Diff(tt.want, got); diff != "" {
				t.Errorf("-want +got:\n%s", diff)
			}
		})
	}
}

// Each address is either in the record or reported as omitted, and none is omitted that would have fitted.
func TestSignOmitsOnlyAddressesThatDoNotFit(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := Record{Seq: rapid.Uint64().Draw(t, "seq"), Shards: firstShards(rapid.IntRange(0, 70).Draw(t, "shards"))}
		for i, n := range rapid.SliceOfN(rapid.IntRange(1, 250), 0, 12).Draw(t, "names") {
			r.Addrs = append(r.Addrs, multiaddr.StringCast(fmt.Sprintf("/dns4/%s/tcp/%d/wss", strings.Repeat("x", n), i)))
		}
		text, omitted, err := Sign((*crypto.Secp256k1PrivateKey)(privateKey()), r)
		if err != nil {
			t.Fatal(err)
		}
		values, size := decode(t, text)
		if n := len(r.Shards); (values["rs"] != "") != (n > 0 && n < 64) || (values["rsv"] != "") != (n >= 64) {
			t.Fatalf("%d shards: %v", n, values)
		}
		for _, a := range r.Addrs {
			in := strings.Contains(values["multiaddrs"], fmt.Sprintf("%04x%x", len(a.Bytes()), a.Bytes()))
			if in == slices.ContainsFunc(omitted, a.Equal) {
				t.Fatalf("%s: in the record: %v; omitted: %v", a, in, omitted)
			}
			const overhead = 2 + 11 + 2 + 1 // the address's length, the key "multiaddrs", and two RLP headers
			if !in && size+len(a.Bytes())+overhead <= 300 {
				t.Fatalf("%s is left out of a record of %d bytes", a, size)
			}
		}
	})
}

func TestSignRefuses(t *testing.T) {
	ed, _, err := crypto.GenerateEd25519Key(nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := Sign(ed, Record{}); !errors.Is(err, ErrKeyType) {
		t.Errorf("Ed25519 key: %v, want ErrKeyType", err)
	}
	if _, _, err := Sign((*crypto.Secp256k1PrivateKey)(privateKey()), Record{Shards: []uint16{1024}}); err == nil {
		t.Error("shard 1024 is accepted")
	}
}
