package corpus

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// encode returns a complete corpus file that holds records.
func encode(t testing.TB, records ...Record) []byte {
	t.Helper()
	var b bytes.Buffer
	e := encoder{w: &b}
	err := e.writeHeader()
	for _, r := range records {
		if err == nil {
			err = e.writeRecord(r)
		}
	}
	if err == nil {
		err = e.writeEndMark()
	}
	if err != nil {
		t.Fatal(err)
	}
	if e.size != int64(b.Len()) {
		t.Fatalf("encoder says %d bytes, wrote %d", e.size, b.Len())
	}
	return b.Bytes()
}

// read returns the records before the first error, and the error.
func read(data []byte) (records []Record, err error) {
	for r, err := range Read(bytes.NewReader(data), "FILE") {
		if err != nil {
			return records, err
		}
		records = append(records, r)
	}
	return records, nil
}

// record returns a record that arrived ns nanoseconds after the epoch.
func record(ns int64, message string) Record {
	return Record{At: time.Unix(0, ns), Topic: "/waku/2/rs/0/0", Message: []byte(message)}
}

// samples returns records of different sizes. The last needs a length prefix of two bytes.
func samples() []Record {
	return []Record{record(5, "one"), record(4, ""), {At: time.Unix(-1, 0), Message: []byte(strings.Repeat("x", 150))}}
}
