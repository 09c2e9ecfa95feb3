// Package codecs has a benchmark for each way to use each covered library. Every iteration does
// what the name begins with exactly once, to about 4 kB.
package codecs

import (
	"bytes"
	"encoding/base32"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/bytedance/sonic"
	"github.com/cespare/xxhash/v2"
	"github.com/fxamacker/cbor/v2"
	goccy "github.com/goccy/go-json"
	"github.com/golang/snappy"
	jsoniter "github.com/json-iterator/go"
	"github.com/klauspost/compress/flate"
	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	segmentio "github.com/segmentio/encoding/json"
	segmentproto "github.com/segmentio/encoding/proto"
	"github.com/segmentio/encoding/thrift"
	"github.com/vmihailenco/msgpack/v5"
	"github.com/zeebo/blake3"
	"golang.org/x/crypto/blake2b"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

type note struct {
	Text  string
	Inner struct{ Text string }
}

// payload hardly compresses, so that both directions have about the same bytes.
var payload = func() []byte {
	random := make([]byte, 2500)
	rand.NewChaCha8([32]byte{}).Read(random)
	return base32.StdEncoding.AppendEncode(nil, random)
}()

var value = note{Text: string(payload[:3000]), Inner: struct{ Text string }{string(payload[3000:])}}

func ok[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func each(b *testing.B, name string, work func()) {
	b.Run(name, func(b *testing.B) {
		for b.Loop() {
			work()
		}
	})
}

type (
	encoder interface{ Encode(any) error }
	decoder interface{ Decode(any) error }
)

func BenchmarkEncodeDecode(b *testing.B) {
	serializer := func(name string, marshal func(any) ([]byte, error), unmarshal func([]byte, any) error, to func(io.Writer) encoder, from func(io.Reader) decoder) {
		each(b, name, func() { ok(0, unmarshal(ok(marshal(value)), new(note))) })
		var stream bytes.Buffer
		out, in := to(&stream), from(&stream) // as on a connection: one pair for all messages
		each(b, name+"-stream", func() {
			ok(0, out.Encode(value))
			ok(0, in.Decode(new(note)))
		})
	}
	serializer("msgpack", msgpack.Marshal, msgpack.Unmarshal, func(w io.Writer) encoder { return msgpack.NewEncoder(w) }, func(r io.Reader) decoder { return msgpack.NewDecoder(r) })
	serializer("cbor", cbor.Marshal, cbor.Unmarshal, func(w io.Writer) encoder { return cbor.NewEncoder(w) }, func(r io.Reader) decoder { return cbor.NewDecoder(r) })
	serializer("goccy", goccy.Marshal, goccy.Unmarshal, func(w io.Writer) encoder { return goccy.NewEncoder(w) }, func(r io.Reader) decoder { return goccy.NewDecoder(r) })
	serializer("jsoniter", jsoniter.Marshal, jsoniter.Unmarshal, func(w io.Writer) encoder { return jsoniter.NewEncoder(w) }, func(r io.Reader) decoder { return jsoniter.NewDecoder(r) })
	serializer("segmentio", segmentio.Marshal, segmentio.Unmarshal, func(w io.Writer) encoder { return segmentio.NewEncoder(w) }, func(r io.Reader) decoder { return segmentio.NewDecoder(r) })
	serializer("sonic", sonic.Marshal, sonic.Unmarshal, func(w io.Writer) encoder { return sonic.ConfigStd.NewEncoder(w) }, func(r io.Reader) decoder { return sonic.ConfigStd.NewDecoder(r) })
	each(b, "sonic-string", func() { ok(0, sonic.UnmarshalString(ok(sonic.MarshalString(value)), new(note))) })
	each(b, "segmentio-proto", func() { ok(0, segmentproto.Unmarshal(ok(segmentproto.Marshal(value)), new(note))) })
	each(b, "segmentio-thrift", func() {
		type text struct {
			Text string `thrift:"1"`
		}
		protocol := new(thrift.CompactProtocol)
		ok(0, thrift.Unmarshal(protocol, ok(thrift.Marshal(protocol, text{value.Text})), new(text)))
	})
	each(b, "jsoniter-string", func() { ok(0, jsoniter.UnmarshalFromString(ok(jsoniter.MarshalToString(value)), new(note))) })
	each(b, "protobuf", func() {
		ok(0, proto.Unmarshal(ok(proto.Marshal(wrapperspb.Bytes(payload))), new(wrapperspb.BytesValue)))
	})
}

func BenchmarkCompressDecompress(b *testing.B) {
	type onlyReader struct{ io.Reader } // hides WriteTo
	stream := func(name string, to func(io.Writer) io.WriteCloser, from func(io.Reader) io.Reader) {
		each(b, name+"-read-write", func() {
			var packed bytes.Buffer
			w := to(&packed)
			ok(w.Write(payload[:1000]))
			ok(w.Write(payload[1000:]))
			ok(0, w.Close())
			ok(io.ReadAll(from(&packed)))
		})
		each(b, name+"-io.Copy", func() {
			var packed, unpacked bytes.Buffer
			w := to(&packed)
			ok(io.Copy(w, onlyReader{bytes.NewReader(payload)}))
			ok(0, w.Close())
			ok(io.Copy(&unpacked, from(&packed)))
		})
	}
	zstdOut, zstdIn := ok(zstd.NewWriter(nil)), ok(zstd.NewReader(nil))
	stream("lz4", func(w io.Writer) io.WriteCloser { return lz4.NewWriter(w) }, func(r io.Reader) io.Reader { return lz4.NewReader(r) })
	stream("s2", func(w io.Writer) io.WriteCloser { return s2.NewWriter(w) }, func(r io.Reader) io.Reader { return s2.NewReader(r) })
	stream("flate", func(w io.Writer) io.WriteCloser { return ok(flate.NewWriter(w, 1)) }, func(r io.Reader) io.Reader { return flate.NewReader(r) })
	stream("zstd", func(w io.Writer) io.WriteCloser { zstdOut.Reset(w); return zstdOut }, func(r io.Reader) io.Reader { return ok(zstdIn, zstdIn.Reset(r)) })
	each(b, "zstd", func() { ok(zstdIn.DecodeAll(zstdOut.EncodeAll(payload, nil), nil)) })
	each(b, "snappy", func() { ok(snappy.Decode(nil, snappy.Encode(nil, payload))) })
	each(b, "lz4-block", func() {
		packed := make([]byte, lz4.CompressBlockBound(len(payload)))
		n := ok(new(lz4.Compressor).CompressBlock(payload, packed))
		ok(lz4.UncompressBlock(packed[:n], make([]byte, len(payload))))
	})
}

func BenchmarkHash(b *testing.B) {
	each(b, "xxhash", func() { xxhash.Sum64(payload) })
	each(b, "xxhash-string", func() { xxhash.Sum64String(value.Text) })
	each(b, "xxhash-pieces", func() {
		h := xxhash.New()
		ok(h.WriteString(value.Text))
		ok(h.Write(payload[3000:]))
		h.Sum64()
	})
	each(b, "blake2b", func() { blake2b.Sum256(payload) })
	each(b, "blake3", func() { blake3.Sum256(payload) })
	each(b, "blake3-pieces", func() {
		h := blake3.New()
		ok(h.WriteString(value.Text))
		ok(h.Write(payload[3000:]))
		h.Sum(nil)
	})
}
