// Command archive fills the archive at a file path or PostgreSQL URL, and prints the release's answers
// to a set of queries.
package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"reflect"

	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/postgres"
	"github.com/msgpath/msgpath/archive/sqlite"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

const start = int64(1_700_000_000e9)

func main() {
	ctx := context.Background()
	b := open(ctx, os.Args[1])
	for i := range 24 {
		must(b.Insert(ctx, []archive.Row{row(i)}))
	}
	must(0, b.Delete(ctx, []message.Key{row(2).Key, row(4).Key, row(5).Key, row(22).Key}))
	a := must(archive.New(b, archive.Options{}))
	for _, q := range []archive.Query{
		{Data: true, Forward: true, Limit: 100},
		{Limit: 7},
		{Data: true, Forward: true, Limit: 2, Topic: row(0).Topic, ContentTopics: []string{row(0).Message.ContentTopic, row(1).Message.ContentTopic}},
		{Data: true, Limit: 3, Start: new(start + 2e9), End: new(start + 6e9)},
		{Data: true, Hashes: []message.Hash{row(0).Key.Hash, row(4).Key.Hash, row(12).Key.Hash, row(23).Key.Hash}},
	} {
		answer := struct {
			Query archive.Query
			Lines []string
		}{Query: q}
		for page, err := range a.Pages(ctx, q) {
			for _, r := range must(page, err).Rows {
				answer.Lines = append(answer.Lines, fmt.Sprintf("%d %s %s %.8x", r.Key.Timestamp, r.Key.Hash, r.Topic, sha256.Sum256(must(proto.Marshal(r.Message)))))
			}
			answer.Lines = append(answer.Lines, fmt.Sprintf("cursor %x", page.Cursor))
		}
		must(0, json.NewEncoder(os.Stdout).Encode(answer))
	}
	must(0, a.Close())
}

func open(ctx context.Context, name string) archive.Backend {
	if postgres.IsURL(name) {
		return must(postgres.Open(ctx, name))
	}
	// The release's unexported test options give a small archive several segments and index partitions.
	var o sqlite.Options
	for field, value := range map[string]int64{"segment": 8000, "epoch": 5, "partition": 5} {
		if f := reflect.ValueOf(&o).Elem().FieldByName(field); f.IsValid() {
			*(*int64)(f.Addr().UnsafePointer()) = value
		}
	}
	return must(o.Open(ctx, name))
}

// row varies every field between absent, empty and set. Timestamps repeat and are out of order.
func row(i int) archive.Row {
	size := [...]int{30, 0, 4096, 200, 4200, 1}[i%6]
	m := &pb.WakuMessage{
		Payload:        bytes.Repeat(fmt.Appendf(nil, "payload %02d;", i), 400)[:size],
		ContentTopic:   [...]string{"/app/1/a/proto", "/app/1/ü\x00/proto", "/app/1/c/proto", "42"}[i%4],
		Meta:           [...][]byte{nil, {}, {0, 1, 255}, nil, []byte("meta")}[i%5],
		RateLimitProof: [...][]byte{{}, nil, nil, []byte("proof")}[i/2%4],
		Version:        [...]*uint32{nil, new(uint32(0)), new(uint32(1<<32 - 1))}[i/3%3],
		Ephemeral:      [...]*bool{nil, new(false)}[i/4%2],
		Timestamp:      new(start + int64(i*7%11)*1e9),
	}
	if special, ok := map[int]*int64{3: nil, 7: new(int64(0)), 8: new(int64(-1))}[i]; ok {
		m.Timestamp = special
	}
	topic, algorithm := fmt.Sprint("/waku/2/rs/0/", i/7%2), message.Blake3
	if i%5 == 1 {
		algorithm = message.WakuSHA256
	}
	return archive.Row{Key: message.Key{Timestamp: m.GetTimestamp(), Hash: algorithm.Sum(topic, m)}, Topic: topic, Message: m}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
