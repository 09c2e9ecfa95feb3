package main

import (
	"io"
	"reflect"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/msgpath/msgpath/archive/sqlite"
	"github.com/msgpath/msgpath/cmd/internal/rest"
	"github.com/msgpath/msgpath/corpus"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/node"
	"github.com/msgpath/msgpath/relay"
)

// The benchmark's routes see only the code that their nodes run, and they cannot import this package's flags.
func TestDefaultsOfTheRoutesNodes(t *testing.T) {
	const remedy = "give the routes' nodes the new default, or say why not, in cmd/msgpath/internal/routes/options.go; " +
		"then update this test"
	plain := node.Options{
		Relay: relay.Options{
			Topics: []string{"/waku/2/rs/0/0"}, PeerRate: 2000, Limits: message.Limits{MaxSize: message.DefaultMaxSize},
		},
		Listen:        []string{"/ip4/127.0.0.1/tcp/60000"},
		Security:      []string{node.SecurityTLS, node.SecurityNoise},
		ConnsPerIP:    node.DefaultConnsPerIP,
		SQLite:        sqlite.Options{Interval: sqlite.DefaultInterval},
		ArchiveWindow: 20 * time.Second,
		Record:        corpus.Options{MaxBytes: corpus.DefaultMaxBytes, Files: corpus.DefaultFiles},
	}
	waku := plain
	waku.Relay.Topics = nil
	waku.Listen = []string{"/ip4/0.0.0.0/tcp/60000"}
	waku.Waku = &node.WakuOptions{NetworkShards: 8}

	for network, want := range map[string]struct {
		node node.Options
		api  *rest.Options
	}{
		"msgpath": {plain, nil},
		"waku":    {waku, &rest.Options{Hosts: []string{"127.0.0.1"}, Cache: rest.DefaultCache}},
	} {
		var f flags
		got, err := configure(&f, []string{"--network=" + network}, io.Discard, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		comparison := cmp.Options{
			cmp.Exporter(func(reflect.Type) bool { return true }),
			cmpopts.IgnoreFields(rest.Options{}, "Version", "Level"),
		}
		if diff := cmp.Diff(want.node, got, comparison) + cmp.Diff(want.api, f.http.api, comparison); diff != "" {
			t.Errorf("the defaults of --network %s have changed: %s\n%s", network, remedy, diff)
		}
		if f.LogLevel != "info" {
			t.Errorf("the default of --log-level is now %s: %s", f.LogLevel, remedy)
		}
	}
}
