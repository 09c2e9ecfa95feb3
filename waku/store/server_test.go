package store

import (
	"bytes"
	"errors"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/msgpath/msgpath/internal/p2p/wire"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/internal/testutil/wiretest"
	"github.com/msgpath/msgpath/message"
)

func TestCriteriaAndPages(t *testing.T) {
	t.Parallel()
	f := start(t, rows(250, 1), Options{})
	firstTen := forward.Sint(13, 109)
	many := append(span(0, 249), span(0, 749)...) // each stored message twice, and 500 unknown ones
	slices.Reverse(many[:250])
	for _, tt := range []struct {
		name    string
		request wiretest.Fields
		want    []int
		cursor  int
	}{
		{"nothing: the newest 20", backward, span(230, 249), 230},
		{"forward", forward, span(0, 19), 19},
		{"limit 0", forward.Varint(53, 0), span(0, 19), 19},
		{"limit 101", forward.Varint(53, 101), span(0, 99), 99},
		{"the largest limit", backward.Varint(53, math.MaxUint64), span(150, 249), 150},
		{"a full last page", firstTen.Varint(53, 10), span(0, 9), noCursor},
		{"after a cursor", firstTen.Bytes(51, hash(3)).Varint(53, 2), span(4, 5), 5},
		{"before a cursor", backward.Bytes(51, hash(10)).Varint(53, 10), span(0, 9), noCursor},
		{"after the last", forward.Bytes(51, hash(249)), nil, noCursor},
		{"before the first", backward.Bytes(51, hash(0)), nil, noCursor},
		{"a cursor that does not match", firstTen.Text(10, topicA).Bytes(51, hash(5)), []int{6, 8}, noCursor},
		{"both ends", forward.Sint(12, 103).Sint(13, 105), span(3, 5), noCursor},
		{"one instant", backward.Sint(12, 103).Sint(13, 103), []int{3}, noCursor},
		{"start after end", forward.Sint(12, 105).Sint(13, 103), nil, noCursor},
		{"all time", backward.Sint(12, math.MinInt64).Sint(13, math.MaxInt64).Varint(53, 1), []int{249}, 249},
		{"pubsub topic alone", firstTen.Text(10, topicB), []int{1, 3, 5, 7, 9}, noCursor},
		{"an empty pubsub topic", firstTen.Text(10, ""), span(0, 9), noCursor},
		{"content topics alone", firstTen.Text(11, "/c0").Text(11, "/c1"), []int{0, 1, 3, 4, 6, 7, 9}, noCursor},
		{"both topics", firstTen.Text(10, topicA).Text(11, "/c0"), []int{0, 6}, noCursor},
		{"no match", forward.Text(10, "other"), nil, noCursor},
		{"hashes", withHashes(backward, 7, 999, 2, 7), []int{2, 7}, noCursor},
		{"hashes and a topic, as js-waku sends", withHashes(forward.Text(10, topicA), 1, 2), []int{2}, noCursor},
		{"hashes after their last", withHashes(forward.Bytes(51, hash(2)), 1, 2), nil, noCursor},
		{"everything", withHashes(firstTen.Sint(12, 101).Text(10, topicA).Text(11, "/c0"), 0, 3, 4, 6, 12), []int{6}, noCursor},
		{"1000 hashes", withHashes(forward.Varint(53, 100).Bytes(51, hash(99)), many...), span(100, 199), 199},
		{"1000 hashes, backward", withHashes(backward, many...), span(230, 249), 230},
		{"1000 hashes, last page", withHashes(forward.Varint(53, 100).Bytes(51, hash(149)), many...), span(150, 249), noCursor},
		{"unknown fields", firstTen.Text(99, "x").Varint(10, 1), span(0, 9), noCursor},
	} {
		for data := range uint64(2) {
			if got, cursor := f.page(t, tt.request.Varint(2, data)); !slices.Equal(got, tt.want) || cursor != tt.cursor {
				t.Errorf("%s, include_data %d: got %v and cursor %d, want %v and %d", tt.name, data, got, cursor, tt.want, tt.cursor)
			}
		}
	}
}

func TestEntries(t *testing.T) {
	t.Parallel()
	stored := rows(1, 3)
	m := stored[0].Message
	m.Version, m.Meta, m.RateLimitProof, m.Ephemeral = new(uint32(1)), []byte("meta"), []byte("proof"), new(false)
	f := start(t, stored, Options{})
	key := wiretest.Fields{}.Bytes(1, hash(0))
	if got := f.ask(t, forward).One(t, 20); !bytes.Equal(got, key) {
		t.Errorf("without data: got %x, want %x", got, key)
	}
	want := key.Bytes(2, wiretest.Fields{}.Text(1, "xxx").Text(2, "/c0").Varint(3, 1).Sint(10, 100).
		Text(11, "meta").Text(21, "proof").Varint(31, 0)).Text(3, topicA)
	if got := f.ask(t, forward.Varint(2, 1)).One(t, 20); !bytes.Equal(got, want) {
		t.Errorf("with data: got %x, want %x", got, want)
	}
}

func TestStatuses(t *testing.T) {
	t.Parallel()
	f := start(t, rows(3, 1), Options{})
	elevenTopics := backward
	for range 11 {
		elevenTopics = elevenTopics.Text(11, "/c0")
	}
	counts := map[uint32]uint64{}
	check := func(name string, request wiretest.Fields, id string, code uint32, desc string) {
		r := f.ask(t, request)
		if r.Text(t, 1) != id || r.Varint(t, 10) != uint64(code) || !strings.Contains(r.Text(t, 11), desc) {
			t.Errorf("%s: id %q, status %d %q; want %q, %d %q", name, r.Text(t, 1), r.Varint(t, 10), r.Text(t, 11), id, code, desc)
		}
		counts[code]++
	}
	check("an empty id", wiretest.Fields{}.Text(1, ""), "", 200, "OK")
	check("no id", nil, "N/A", 400, "no request id")
	check("id not UTF-8", wiretest.Fields{}.Text(1, "\xff"), "N/A", 400, "UTF-8")
	check("not protobuf", wiretest.Fields{0xff}, "N/A", 400, "malformed")
	check("too long", backward.Bytes(99, make([]byte, 1<<16)), "N/A", 400, "at most 65536")
	check("topic not UTF-8", backward.Text(11, "\xff"), "id", 400, "UTF-8")
	check("a short hash", backward.Bytes(20, hash(0)[:31]), "id", 400, "invalid hash length")
	check("a long cursor", backward.Bytes(51, append(hash(0), 0)), "id", 400, "invalid hash length")
	check("an empty content topic", backward.Text(11, ""), "id", 400, "empty")
	check("1001 hashes", withHashes(backward, span(0, 1000)...), "id", 400, "too many hashes")
	check("11 content topics", elevenTopics, "id", 300, "too many content topics")
	check("an unknown cursor", backward.Bytes(51, hash(3)), "id", 300, "cursor not found")
	check("a cursor of zeros", backward.Bytes(51, make([]byte, 32)), "id", 300, "cursor not found")
	if err := f.backend.Close(); err != nil {
		t.Fatal(err)
	}
	check("a broken archive", backward, "id", 300, "the archive failed")
	if got := f.Stats().Requests; !maps.Equal(got, counts) {
		t.Errorf("counted %v, want %v", got, counts)
	}

	f = start(t, nil, Options{RequestRate: 1e-9, RequestBurst: 1})
	check("within the rate", backward, "id", 200, "OK")
	check("over the rate", backward, "N/A", 429, "rate limit")
}

// Pages with data omit the messages that go-waku refuses, and no page is empty before the end.
func TestPagesOmitInvalidMessages(t *testing.T) {
	t.Parallel()
	stored := rows(12, 1)
	for _, i := range []int{0, 1, 2, 5, 11} {
		stored[i].Message.Payload = nil
	}
	stored[6].Message.Meta = make([]byte, 65)
	stored[7].Message.ContentTopic = ""
	stored[8].Topic = ""
	stored[9].Message.Meta = make([]byte, 64)
	f := start(t, stored, Options{})
	for limit := range uint64(4) {
		for direction := range uint64(2) {
			// Page as js-waku does: the cursor is each page's last message in the paging direction, until a page
			// is empty.
			first := backward.Varint(2, 1).Varint(52, direction).Varint(53, limit)
			var all []int
			for got, _ := f.page(t, first); len(got) > 0; got, _ = f.page(t,
				first.Bytes(51, hash(lastInDirection(got, direction == 1)))) {
				all = append(all, got...)
			}
			slices.Sort(all)
			if !slices.Equal(all, []int{3, 4, 9, 10}) {
				t.Errorf("limit %d, forward %d: got %v", limit, direction, all)
			}
		}
	}
	if got, _ := f.page(t, forward); len(got) != len(stored) {
		t.Errorf("without data: got %v", got)
	}
	if own, err := f.Query(t.Context(), Request{IncludeData: true}); err != nil || len(own.Entries) != len(stored) {
		t.Errorf("the own archive: %d entries, %v", len(own.Entries), err)
	}
}

func TestLocalQueryReturnsStatusError(t *testing.T) {
	t.Parallel()
	_, err := start(t, nil, Options{}).Query(t.Context(), Request{Cursor: new(message.Hash)})
	if status, ok := errors.AsType[*StatusError](err); !ok || status.Code != StatusFailed {
		t.Errorf("got %v", err)
	}
}

func TestNewServerRefuses(t *testing.T) {
	_, err := NewServer(nil, nil, Options{RequestBurst: -1, Memory: -1})
	for _, want := range []string{"RequestBurst -1", "Memory -1", "is nil"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// FuzzRequest: any bytes are refused as malformed, or are a request that encodes to an equal one.
func FuzzRequest(f *testing.F) {
	f.Add([]byte(withHashes(forward.Varint(2, 1).Text(10, "t").Text(11, "c").Sint(12, -1).Sint(13, 1).Bytes(51, hash(1)).Varint(53, 7), 1, 2)))
	f.Add([]byte(backward.Bytes(20, nil)))
	f.Add([]byte{0x0b, 0x0b, 0x0c})
	f.Fuzz(func(t *testing.T, b []byte) {
		id, r, err := decodeRequest(b)
		if err != nil {
			if !errors.Is(err, wire.ErrMalformed) {
				t.Fatalf("%v would not be answered with 400", err)
			}
			return
		}
		if againID, again, err := decodeRequest(encodeRequest(id, r)); err != nil || againID != id || !reflect.DeepEqual(again, r) {
			t.Fatalf("%q %+v came back as %q %+v, %v", id, r, againID, again, err)
		}
	})
}

func TestFastPagingIsSlowedAndNotRefused(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		f, begun := start(t, rows(1, 1), Options{}), time.Now()
		for range 600 {
			f.page(t, backward)
		}
		if took, got := time.Since(begun), f.Stats().Requests; took < 2*time.Second || !maps.Equal(got, map[uint32]uint64{200: 600}) {
			t.Errorf("answers %v in %v, want 500 at once and 50 a second", got, took)
		}
	})
}
