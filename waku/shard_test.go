package waku_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/msgpath/msgpath/waku"
)

func TestAutoshardVectors(t *testing.T) {
	data, err := os.ReadFile("testdata/autosharding_vectors.json")
	if err != nil {
		t.Fatal(err)
	}
	var vectors []struct {
		ContentTopic string `json:"content_topic"`
		Shards       int    `json:"shard_count"`
		Shard        uint16
	}
	if err := json.Unmarshal(data, &vectors); err != nil || len(vectors) == 0 {
		t.Fatalf("%d vectors, error %v", len(vectors), err)
	}
	for _, v := range vectors {
		got, err := waku.Autoshard(v.ContentTopic, 3, v.Shards)
		if want := (waku.Shard{Cluster: 3, Index: v.Shard}); got != want || err != nil {
			t.Errorf("Autoshard(%q, 3, %d) = %v, %v; want %v", v.ContentTopic, v.Shards, got, err, want)
		}
	}
}

func TestAutoshardRefuses(t *testing.T) {
	for topic, badGeneration := range map[string]bool{
		"": false, " ": false, "chat": false, "app/1/room/proto": false, " /app/1/room/proto": false,
		"/app/1/room": false, "/app/1/room/proto/": false, "/0/app/1/room/proto/more": false, "////": false,
		"/a/app/1/room/proto": false, "/-1/app/1/room/proto": false,
		"/0//1/room/proto": false, "/0/app//room/proto": false, "/0/app/1//proto": false, "/0/app/1/room/": false,
		"/1/app/1/room/proto": true, "/1000/app/1/room/proto": true,
	} {
		if s, err := waku.Autoshard(topic, 0, 8); err == nil || errors.Is(err, waku.ErrGeneration) != badGeneration {
			t.Errorf("Autoshard(%q) = %v, %v; want an error, ErrGeneration: %v", topic, s, err, badGeneration)
		}
	}
	for _, shards := range []int{-1, 0, waku.MaxShards + 1} {
		if s, err := waku.Autoshard("/app/1/room/proto", 0, shards); err == nil {
			t.Errorf("Autoshard among %d shards = %v, want an error", shards, s)
		}
	}
}

func TestParseTopic(t *testing.T) {
	for topic, want := range map[string]waku.Shard{
		"/waku/2/rs/0/0": {}, "/waku/2/rs/16/42": {Cluster: 16, Index: 42}, "/waku/2/rs/65535/1023": {Cluster: 65535, Index: 1023},
	} {
		if got, err := waku.ParseTopic(topic); got != want || err != nil || want.Topic() != topic {
			t.Errorf("ParseTopic(%q) = %v, %v; want %v, whose topic is %q", topic, got, err, want, want.Topic())
		}
	}
	for _, topic := range []string{
		"", "1/2", "/waku/1/rs/1/2", "/waku/2/r/1/2", "/waku/2/rs", "/waku/2/rs/1/2/more", "/waku/2/rs//2", "/waku/2/rs/1/",
		"/waku/2/rs/x/7", "/waku/2/rs/1/ ", "/waku/2/rs/1/02", "/waku/2/rs/+1/2", "/waku/2/rs/65536/0", "/waku/2/rs/0/1024",
		"/waku/2/default-waku/proto",
	} {
		if got, err := waku.ParseTopic(topic); err == nil {
			t.Errorf("ParseTopic(%q) = %v, want an error", topic, got)
		}
	}
}

func ExampleAutoshard() {
	shard, err := waku.Autoshard("/toychat/2/huilong/proto", 3, waku.DefaultShards)
	fmt.Println(shard.Topic(), err)
	// Output: /waku/2/rs/3/3 <nil>
}
