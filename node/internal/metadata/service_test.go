package metadata_test

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"

	"github.com/msgpath/msgpath/internal/testutil/leaktest"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/node/internal/metadata"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// The protocol id and the protobuf tags, from the specification. These tests do not use the encoder or decoder of the
// package.
const (
	protocolID = "/vac/waku/metadata/1.0.0"

	cluster   = 1 << 3   // field 1, a varint
	shard     = 2 << 3   // field 2, one shard
	oldPacked = 2<<3 | 2 // field 2, a list of shards
	unpacked  = 3 << 3   // field 3, one shard
	packed    = 3<<3 | 2 // field 3, a list of shards
)

func frame(body []byte) []byte { return append(binary.AppendUvarint(nil, uint64(len(body))), body...) }

func readFrame(r io.Reader) ([]byte, error) {
	b := bufio.NewReader(r)
	size, err := binary.ReadUvarint(b)
	if err != nil {
		return nil, err
	}
	body := make([]byte, size)
	_, err = io.ReadFull(b, body)
	return body, err
}

func start(t *testing.T, h host.Host, o metadata.Options) *metadata.Service {
	t.Helper()
	s, err := metadata.New(h, o)
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- s.Run(context.Background()) }()
	t.Cleanup(func() {
		if _, err := s.Close(), <-ended; err != nil {
			t.Error(err)
		}
	})
	<-s.Ready()
	return s
}

func fixedShards(shards ...uint16) func() []uint16 { return func() []uint16 { return shards } }

// ask sends request without closing its side of the stream, as nwaku does, and reads until EOF, as js-waku does.
func ask(t *testing.T, from, to host.Host, request []byte) ([]byte, error) {
	t.Helper()
	st, err := from.NewStream(p2ptest.Deadline(t), to.ID(), protocolID)
	if err != nil {
		t.Fatal(err)
	}
	defer st.Close()
	if _, err := st.Write(request); err != nil {
		return nil, err
	}
	return io.ReadAll(st)
}

// answeringHost returns a host that answers with body, and the requests that it gets.
func answeringHost(t *testing.T, body []byte) (host.Host, <-chan []byte) {
	h, requests := p2ptest.Host(t), make(chan []byte, 16)
	h.SetStreamHandler(protocolID, func(st network.Stream) {
		defer st.Close()
		if request, err := readFrame(st); err == nil {
			requests <- request
			_, _ = st.Write(frame(body))
		}
	})
	return h, requests
}

func expectRequest(t *testing.T, requests <-chan []byte, want ...byte) {
	t.Helper()
	select {
	case got := <-requests:
		if !bytes.Equal(got, want) {
			t.Errorf("request %x, want %x", got, want)
		}
	case <-p2ptest.Deadline(t).Done():
		t.Fatal("no request")
	}
}

func connected(a, b host.Host) bool { return a.Network().Connectedness(b.ID()) == network.Connected }

func TestAnswer(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		options       metadata.Options
		request, want []byte
	}{
		"both fields": {
			metadata.Options{Cluster: 3, Shards: fixedShards(0, 300)},
			[]byte{cluster, 3},
			[]byte{cluster, 3, shard, 0, shard, 0xac, 0x02, packed, 3, 0, 0xac, 0x02},
		},
		"cluster 0 is written, and assumed": {metadata.Options{}, nil, []byte{cluster, 0}},
	} {
		own, other := p2ptest.Host(t), p2ptest.Host(t)
		s := start(t, own, c.options)
		p2ptest.Connect(t, other, own)
		if got, err := ask(t, other, own, frame(c.request)); err != nil || !bytes.Equal(got, frame(c.want)) {
			t.Errorf("%s: answer %x, error %v; want %x", name, got, err, frame(c.want))
		}
		if _, known := s.Shards(other.ID()); !known || s.Foreign(other.ID()) {
			t.Errorf("%s: a light client is not kept", name)
		}
	}
}

func TestShardsOfPeers(t *testing.T) {
	t.Parallel()
	own, other := p2ptest.Host(t), p2ptest.Host(t)
	s := start(t, own, metadata.Options{Cluster: 3, Shards: fixedShards(0)})
	p2ptest.Connect(t, other, own)
	for name, c := range map[string]struct {
		fields []byte
		want   []uint16
	}{
		"js-waku":         {[]byte{shard, 5, shard, 1}, []uint16{1, 5}},
		"go-waku":         {[]byte{packed, 3, 2, 0xff, 0x07}, []uint16{2, 1023}},
		"field 3 wins":    {[]byte{shard, 9, packed, 1, 4}, []uint16{4}},
		"field 2 packed":  {[]byte{oldPacked, 2, 6, 7}, []uint16{6, 7}},
		"field 3 in bits": {[]byte{unpacked, 8, packed, 2, 8, 3}, []uint16{3, 8}},
		"no such shards":  {[]byte{shard, 0x80, 0x08, shard, 0x81, 0x80, 0x04, shard, 2}, []uint16{2}}, // 1024 and 65537
		"unknown field":   {[]byte{9<<3 | 2, 1, 'x', shard, 1}, []uint16{1}},
		"light client":    {},
	} {
		if _, err := ask(t, other, own, frame(append([]byte{cluster, 3}, c.fields...))); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got, known := s.Shards(other.ID()); !known || !slices.Equal(got, c.want) {
			t.Errorf("%s: shards %v, known %v; want %v", name, got, known, c.want)
		}
	}
	if err := other.Network().ClosePeer(own.ID()); err != nil {
		t.Fatal(err)
	}
	p2ptest.Poll(t, "the peer is forgotten", func() bool { _, known := s.Shards(other.ID()); return !known })
}

// A light client is a peer without shards. The second request is a workaround for js-waku.
func TestAsksLightClientTwice(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		own := p2ptest.Host(t)
		start(t, own, metadata.Options{Cluster: 3, Shards: fixedShards(0)})
		for want, answer := range map[int][]byte{1: {cluster, 3, shard, 0}, 2: {cluster, 3}} {
			other, requests := answeringHost(t, answer)
			p2ptest.Connect(t, other, own)
			<-time.After(time.Minute)
			if len(requests) != want {
				t.Errorf("a peer that answers %x got %d requests, want %d", answer, len(requests), want)
			}
		}
	})
}

func TestAsksEveryPeerAndAnnouncesChanges(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		answer := []byte{cluster, 3, packed, 1, 7}
		own := p2ptest.Host(t)
		earlier, toEarlier := answeringHost(t, answer)
		dialled, toDialled := answeringHost(t, answer)
		dialling, toDialling := answeringHost(t, answer)
		p2ptest.Connect(t, earlier, own)
		var index atomic.Uint32
		s := start(t, own, metadata.Options{Cluster: 3, Shards: func() []uint16 { return []uint16{uint16(index.Load())} }})
		p2ptest.Connect(t, own, dialled)
		p2ptest.Connect(t, dialling, own)
		all := []<-chan []byte{toEarlier, toDialled, toDialling}
		for _, requests := range all {
			expectRequest(t, requests, cluster, 3, shard, 0, packed, 1, 0)
		}
		p2ptest.Poll(t, "the answer is noted", func() bool { got, _ := s.Shards(dialled.ID()); return slices.Equal(got, []uint16{7}) })
		index.Store(2)
		for _, requests := range all {
			expectRequest(t, requests, cluster, 3, shard, 2, packed, 1, 2)
		}
	})
}

func TestOtherClusterIsDropped(t *testing.T) {
	t.Parallel()
	for name, body := range map[string][]byte{
		"other":             {cluster, 4},
		"zero":              {cluster, 0},
		"absent":            {shard, 0},
		"equal in low bits": {cluster, 0x83, 0x80, 0x04}, // 65539
	} {
		log := make(p2ptest.Log, 16)
		own, asker := p2ptest.Host(t), p2ptest.Host(t)
		s := start(t, own, metadata.Options{Cluster: 3, Logger: slog.New(log)})
		p2ptest.Connect(t, asker, own)
		if got, err := ask(t, asker, own, frame(body)); err != nil || !bytes.Equal(got, frame([]byte{cluster, 3})) {
			t.Errorf("%s: answer %x, error %v", name, got, err)
		}
		log.Await(t, "peer of another cluster dropped")
		answerer, _ := answeringHost(t, body)
		_ = own.Connect(p2ptest.Deadline(t), *host.InfoFromHost(answerer)) // fails if the peer is dropped at once
		p2ptest.Poll(t, name+": both are dropped", func() bool {
			return !connected(own, asker) && !connected(own, answerer)
		})
		if !s.Foreign(asker.ID()) || !s.Foreign(answerer.ID()) || s.Stats().Dropped != 2 {
			t.Errorf("%s: %+v, want two foreign peers", name, s.Stats())
		}

		// Until the asker has noticed the drop, Connect would keep the closed connection.
		p2ptest.Poll(t, name+": the asker notices the drop", func() bool { return !connected(asker, own) })
		p2ptest.Connect(t, asker, own)
		if _, err := ask(t, asker, own, frame([]byte{cluster, 3})); err != nil || s.Foreign(asker.ID()) {
			t.Errorf("%s: a peer that has changed its cluster is not taken back: %v", name, err)
		}
	}
}

func TestPeersWithoutMetadataStay(t *testing.T) {
	t.Parallel()
	own, plain := p2ptest.Host(t), p2ptest.Host(t)
	garbled, _ := answeringHost(t, []byte{cluster})
	s := start(t, own, metadata.Options{Cluster: 3})
	p2ptest.Connect(t, plain, own)
	p2ptest.Connect(t, garbled, own)
	malformed := [][]byte{
		frame([]byte{cluster}), frame([]byte{cluster, 3, packed, 5, 0}), frame([]byte{cluster, 3, packed, 1, 0x80}),
		binary.AppendUvarint(nil, 8<<10+1),
	}
	for _, request := range malformed {
		if got, err := ask(t, plain, own, request); err == nil {
			t.Errorf("request %x: answer %x, want a reset", request, got)
		}
	}
	want := metadata.Stats{Unsupported: 1, Failed: 1, Refused: uint64(len(malformed))}
	p2ptest.Poll(t, "all is counted", func() bool { return s.Stats() == want })
	if !connected(own, plain) || !connected(own, garbled) {
		t.Error("a peer was dropped")
	}
}

func TestManyShardsFitNwaku(t *testing.T) {
	t.Parallel()
	var all []uint16
	request := []byte{cluster, 3}
	var list []byte
	for i := range uint64(1024) {
		all = append(all, uint16(i))
		request = binary.AppendUvarint(append(request, shard), i)
		list = binary.AppendUvarint(list, i)
	}
	// nwaku reads at most 1,024 bytes. The cluster takes 2 bytes, the tag and length of field 3 take 3, each of the
	// first 128 shards takes 3 in fields 2 and 3 together, and each later shard 5.
	const listed = 128 + (1024-2-3-128*3)/5
	want := slices.Concat(request[:2+128*2+(listed-128)*3], []byte{packed}, frame(list[:128+(listed-128)*2]))

	log := make(p2ptest.Log, 16)
	own, other := p2ptest.Host(t), p2ptest.Host(t)
	s := start(t, own, metadata.Options{Cluster: 3, Shards: fixedShards(all...), Logger: slog.New(log)})
	log.Await(t, "metadata lists only the lowest shards, to fit nwaku's size limit")
	p2ptest.Connect(t, other, own)
	got, err := ask(t, other, own, frame(slices.Concat(request, []byte{packed}, frame(list))))
	if err != nil || len(want) > 1024 || !bytes.Equal(got, frame(want)) {
		t.Errorf("answer of %d bytes, error %v; want the lowest %d shards in %d bytes",
			len(got), err, listed, len(want))
	}
	if theirs, _ := s.Shards(other.ID()); !slices.Equal(theirs, all) {
		t.Errorf("read %d shards, want all", len(theirs))
	}
}
