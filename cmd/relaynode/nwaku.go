package main

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
)

// A flagAdvice says what to use in relaynode in place of one or more of nwaku's flags.
type flagAdvice struct {
	patterns string // names of nwaku's flags, separated by spaces; a * stands for any text
	advice   string // Markdown, with code in backticks
}

// nwakuFlagAdvice lists nwaku's flags, except those that have the same name in relaynode. The first match wins.
// TestNwakuFlagsInManual generates the table in docs/waku.md from this list.
var nwakuFlagAdvice = []flagAdvice{
	{"config-file", "use `--config`, whose keys are the flags of `relaynode`"},
	{"cluster-id", "use `--network waku --cluster N`"},
	{"preset", "use `--network waku` with `--cluster 2` for logos.test or `--cluster 3` for logos.dev; twn requires RLN"},
	{"shard pubsub-topic", "use `--shards 0,1,4-7`"},
	{"num-shards-in-network", "use `--network-shards`"},
	{"content-topic", "all shards are relayed by default; with `--shards`, add the shard of the content topic, or use `POST /relay/v1/auto/subscriptions`"},
	{"max-msg-size", "use `--max-message-size`"},
	{"nodekey", "write the 64 hexadecimal digits into a file and use `--identity FILE`; the peer id stays"},
	{"listen-address tcp-port ports-shift", "use `--listen /ip4/0.0.0.0/tcp/60000`"},
	{"websocket-support websocket-port", "use `--listen /ip4/0.0.0.0/tcp/8000/ws`"},
	{"websocket-secure-*", "use `--listen /ip4/0.0.0.0/tcp/8000/wss` with `--tls-cert` and `--tls-key`"},
	{"quic-support quic-port", "use `--listen /ip4/0.0.0.0/udp/60000/quic-v1`"},
	{"nat ext-multiaddr ext-multiaddr-only dns4-domain-name", "use `--announce` for each public address; the node maps no ports"},
	{"staticnode storenode filternode lightpushnode entry-node", "use `--peer`"},
	{"max-connections", "use `--max-conns`"},
	{"ip-colocation-limit", "use `--conns-per-ip`"},
	{"relay", "it is on with `--network waku`; `--no-relay` turns it off"},
	{"lightpush", "it is on with `--network waku`; `--no-lightpush` turns it off"},
	{"mode", "use `--network waku`, with `--no-relay` for an edge node"},
	{"store store-message-db-url", "use `--archive sqlite:FILE` or `--archive postgres://…` with a new database; nwaku's tables are not read"},
	{"store-message-retention-policy", "use `--retain-age 48h`, `--retain-count` or `--retain-size`; by default nothing is deleted"},
	{"store-sync store-sync-* store-resume", "use `--sync`, `--sync-interval` and `--sync-range`, which work among msgpath nodes only"},
	{"store-message-db-* store-max-num-db-connections", "no counterpart: the node manages its database and migrates it at startup"},
	{"filter-max-peers-to-serve", "use `--filter-peers`"},
	{"filter-subscription-timeout filter-max-criteria", "no counterpart: the limits are 5 minutes and 1,000 topics per client"},
	{"rate-limit", "no counterpart: store, light push and filter allow each peer 50 requests a second"},
	{"rest-address rest-port metrics-server metrics-server-*", "use `--http HOST:PORT`, which serves the REST API and `/metrics`"},
	{"rest-admin", "no counterpart: the admin routes are always on; protect them with `--rest-token-file`"},
	{"rest-relay-cache-capacity", "use `--rest-cache`"},
	{"discv5-* dns-discovery dns-discovery-url peer-exchange peer-exchange-node relay-peer-exchange rendezvous enable-kad-discovery kad-*", "no counterpart: there is no discovery; name peers with `--peer`"},
	{"peer-persistence peer-store-capacity", "no counterpart: after a restart the node dials each `--peer`"},
	{"rln-relay rln-relay-*", "no counterpart: there is no RLN"},
	{"agent-string dns-addrs-name-server keep-alive metrics-logging mix mixkey mixnode protected-shard relay-client relay-service-ratio relay-shard-manager", "no counterpart"},
}

// nwakuAdvice returns what to use in place of an nwaku flag, or "" if flag is not in nwakuFlagAdvice.
func nwakuAdvice(flag string) string {
	for _, c := range nwakuFlagAdvice {
		if slices.ContainsFunc(strings.Fields(c.patterns), func(pattern string) bool {
			matches, _ := path.Match(pattern, flag) // the patterns are well-formed
			return matches
		}) {
			return strings.ReplaceAll(c.advice, "`", "")
		}
	}
	return ""
}

// refuseNwakuFlags returns an error for each flag of nwaku in args, so that the user sees all flags to replace at
// once. The errors leave out the flags' values, which may be private keys.
func refuseNwakuFlags(args []string) error {
	var errs []error
	seen := make(map[string]bool)
	for _, arg := range args {
		flag, _, _ := strings.Cut(arg, "=")
		flag, _, _ = strings.Cut(flag, ":") // nwaku takes --name:value too
		name, isFlag := strings.CutPrefix(flag, "--")
		if advice := nwakuAdvice(name); isFlag && advice != "" && !seen[name] {
			seen[name] = true
			errs = append(errs, fmt.Errorf("%s is a flag of nwaku: %s", flag, advice))
		}
	}
	return errors.Join(errs...)
}
