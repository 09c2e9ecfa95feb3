package store

import (
	"bytes"
	"testing"

	"github.com/libp2p/go-libp2p/core/host"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/internal/testutil/leaktest"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/internal/testutil/wiretest"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

const (
	topicA = "/waku/2/rs/3/0"
	topicB = "/waku/2/rs/3/1"
)

// hash returns a fake hash for message i, from which number recovers i.
func hash(i int) []byte { return append([]byte{byte(i >> 8), byte(i), 1}, make([]byte, 29)...) }

func number(hash []byte) int { return int(hash[0])<<8 | int(hash[1]) }

// rows returns n messages. Message i has the timestamp 100+i, topicB if i is odd, and the content
// topic "/c0", "/c1" or "/c2" by i modulo 3.
func rows(n, size int) (all []archive.Row) {
	payload := bytes.Repeat([]byte{'x'}, size)
	for i := range n {
		at := int64(100 + i)
		all = append(all, archive.Row{
			Key: message.Key{Timestamp: at, Hash: message.Hash(hash(i))}, Topic: []string{topicA, topicB}[i%2],
			Message: &pb.WakuMessage{Payload: payload, ContentTopic: []string{"/c0", "/c1", "/c2"}[i%3], Timestamp: &at},
		})
	}
	return all
}

// A fixture is a running Server and a connected client host.
type fixture struct {
	*Server
	backend archive.Backend
	client  host.Host
}

func start(t *testing.T, stored []archive.Row, o Options) fixture {
	t.Helper()
	f := fixture{backend: archive.NewMemory(), client: p2ptest.Host(t)}
	if _, err := f.backend.Insert(t.Context(), stored); err != nil {
		t.Fatal(err)
	}
	a, err := archive.New(f.backend, archive.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if f.Server, err = NewServer(p2ptest.Host(t), a, o); err != nil {
		t.Fatal(err)
	}
	wiretest.Run(t, f.Server)
	p2ptest.Connect(t, f.client, f.host)
	return f
}

// Minimal requests. Tests use the field numbers of the specification: 1 request id, 2 include data, 10 pubsub topic, 11
// content topics, 12 and 13 time range, 20 hashes, 51 cursor, 52 forward, 53 limit. A response has 10 status code, 11
// status text, 20 entries and 51 cursor.
var (
	backward = wiretest.Fields{}.Text(1, "id")
	forward  = backward.Varint(52, 1)
)

func (f fixture) ask(t *testing.T, request wiretest.Fields) wiretest.Parsed {
	t.Helper()
	return wiretest.Ask(t, f.client, f.host, "/vac/waku/store-query/3.0.0", request)
}

const noCursor = -1

// page makes a request that must succeed, and returns the numbers of the messages and of the cursor.
func (f fixture) page(t *testing.T, request wiretest.Fields) (numbers []int, cursor int) {
	t.Helper()
	r := f.ask(t, request)
	if id, code, desc := r.Text(t, 1), r.Varint(t, 10), r.Text(t, 11); id != "id" || code != 200 || desc != "OK" {
		t.Fatalf("id %q, status %d %q", id, code, desc)
	}
	for _, entry := range r.Bytes[20] {
		numbers = append(numbers, number(wiretest.Parse(t, entry).One(t, 1)))
	}
	if r.Bytes[51] == nil {
		return numbers, noCursor
	}
	return numbers, number(r.One(t, 51))
}

// span returns the numbers from first to last.
func span(first, last int) (all []int) {
	for i := first; i <= last; i++ {
		all = append(all, i)
	}
	return all
}

func withHashes(request wiretest.Fields, numbers ...int) wiretest.Fields {
	for _, i := range numbers {
		request = append(request[:len(request):len(request)], wiretest.Fields{}.Bytes(20, hash(i))...)
	}
	return request
}
