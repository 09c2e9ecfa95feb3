package main

import (
	"io"
	"reflect"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/node"
)

func TestWakuFlags(t *testing.T) {
	for args, want := range map[string]node.WakuOptions{
		"":                                     {NetworkShards: 8},
		"--hash=waku-sha256 --filter":          {NetworkShards: 8},
		"--cluster=16 --network-shards=1":      {Cluster: 16, NetworkShards: 1},
		"--shards=0,4-6 --shards=1023":         {NetworkShards: 8, Shards: []uint16{0, 4, 5, 6, 1023}},
		"--no-relay":                           {NetworkShards: 8, NoRelay: true},
		"--no-store --no-lightpush":            {NetworkShards: 8, NoStore: true, NoLightPush: true},
		"--no-filter":                          {NetworkShards: 8, NoFilter: true},
		"--filter=false":                       {NetworkShards: 8, NoFilter: true},
		"--archive=memory --archive-window=0s": {NetworkShards: 8, ArchiveAnyTime: true},
	} {
		o, err := configure(new(flags), strings.Fields("--network=waku "+args), io.Discard, io.Discard)
		if err != nil || !reflect.DeepEqual(o.Waku, &want) || o.Relay.Topics != nil {
			t.Errorf("%s: %+v, topics %v, error %v; want %+v", args, o.Waku, o.Relay.Topics, err, want)
		}
	}
}

func TestFilterPeers(t *testing.T) {
	for args, want := range map[string]int{"--filter": 0, "--filter --filter-peers=7": 7, "--network=waku --filter-peers=5000": 5000} {
		if o, err := configure(new(flags), strings.Fields(args), io.Discard, io.Discard); err != nil || o.Filter == nil || o.Filter.MaxPeers != want {
			t.Errorf("%s: %+v, error %v; want %d peers", args, o.Filter, err, want)
		}
	}
}

func TestBackoffFile(t *testing.T) {
	for args, want := range map[string]string{"--identity=key": "", "--network=waku": "", "--network=waku --identity=key": "key.backoffs"} {
		if o, err := configure(new(flags), strings.Fields(args), io.Discard, io.Discard); err != nil || o.Relay.BackoffFile != want {
			t.Errorf("%s: %q, error %v; want %q", args, o.Relay.BackoffFile, err, want)
		}
	}
}

func TestMaxMessageSize(t *testing.T) {
	for args, want := range map[string]int{"": 153600, "--max-message-size=1024KiB": 1 << 20, "--network=waku --max-message-size=1MiB": 1 << 20} {
		if o, err := configure(new(flags), strings.Fields(args), io.Discard, io.Discard); err != nil || o.Relay.Limits.MaxSize != want {
			t.Errorf("%s: %d, error %v; want %d", args, o.Relay.Limits.MaxSize, err, want)
		}
	}
}

func TestWakuFlagsRefused(t *testing.T) {
	for args, want := range map[string]string{
		"--network=logos":                      `--network: "logos": want msgpath or waku`,
		"--cluster=0":                          "--cluster requires --network waku",
		"--shards=1":                           "--shards requires --network waku",
		"--no-relay":                           "--no-relay requires --network waku",
		"--max-message-size=1025KiB":           `--max-message-size: "1025KiB": want 1KiB to 1MiB`,
		"--max-message-size=150":               `--max-message-size: "150": want 1KiB to 1MiB`,
		"--filter-peers=5":                     "--filter-peers requires the filter",
		"W --no-filter --filter-peers=5":       "--filter-peers requires the filter",
		"W --no-relay --filter-peers=5":        "--filter-peers requires the filter",
		"W --filter-peers=0":                   "--filter-peers: 0: want at least 1",
		"W --cluster=1":                        "--cluster: 1: The Waku Network requires RLN",
		"W --cluster=1 --no-relay":             "requires RLN",
		"W --cluster=65536":                    "--cluster: 65536: want 0 to 65535",
		"W --shards=1024":                      `--shards: "1024": want a shard from 0 to 1023`,
		"W --shards=5-2":                       `--shards: "5-2"`,
		"W --shards=":                          "--shards: the list is empty",
		"W --network-shards=0":                 "--network-shards: 0: want 1 to 1024",
		"W --network-shards=1025":              "--network-shards: 1025: want 1 to 1024",
		"W --topic=/waku/2/rs/0/0":             "--topic does not apply to --network waku: use --cluster and --shards",
		"W --hash=blake3":                      `--hash: "blake3": --network waku uses waku-sha256`,
		"W --routing=trees":                    `--routing: "trees" would let peers link the messages of one publisher`,
		"--routing=tree":                       `want gossipsub or trees`,
		"W --filter --no-filter":               "--filter and --no-filter: give one",
		"W --no-relay --shards=1":              "--shards cannot be used with --no-relay",
		"W --no-relay --archive=memory --sync": "--sync cannot be used with --no-relay",
		"W --no-relay --record=x":              "--record cannot be used with --no-relay",
		"W --no-relay --peer-rate=5":           "--peer-rate does not apply to --no-relay",
	} {
		_, err := configure(new(flags), strings.Fields(strings.Replace(args, "W ", "--network=waku ", 1)), io.Discard, io.Discard)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "options:") {
			t.Errorf("%s: error %v, want %q", args, err, want)
		}
	}
}
