package main

import (
	"errors"
	"strings"

	"github.com/msgpath/msgpath/internal/option"
	"github.com/msgpath/msgpath/node"
)

// flagOfOption has the flag that sets each option, by the scope of its errors.
var flagOfOption = map[string]map[option.Field]string{
	"node: options": {
		"Listen": "--listen", "Peers": "--peer", "Security": "--security", "ConnsPerIP": "--conns-per-ip", "MaxConns": "--max-conns",
		"Archive": "--archive", "ArchiveWindow": "--archive-window", "Sync": "--sync", "SyncOptions.Interval": "--sync-interval",
		"Filter": "--filter", "Record": "--record", "Announce": "--announce", "TLS": "--tls-cert",
		"Waku.Cluster": "--cluster", "Waku.Shards": "--shards", "Waku.NetworkShards": "--network-shards",
		"Waku.NoRelay": "--no-relay", "Waku.NoFilter": "--no-filter",
	},
	"relay: options":     {"Topics": "--topic", "PeerRate": "--peer-rate", "Routing": "--routing"},
	"p2p: options":       {"Interval": "--sync-interval", "Range": "--sync-range"},
	"sqlite: options":    {"Interval": "--fsync-every"},
	"archive: retention": {"Age": "--retain-age", "Count": "--retain-count"},
	"corpus: options":    {"MaxBytes": "--record-size"},
}

// validate returns the errors of o.Validate with flags in place of Go fields. An error about an option
// that no flag sets follows from another, and is returned only if there is no other.
func validate(o node.Options) error {
	err := o.Validate()
	var errs []error
	for _, e := range option.All(err) {
		flags := flagOfOption[e.Scope]
		flag, problem := flags[e.Field], e.Problem(flags)
		if flag == "" {
			continue
		}
		if strings.IndexAny(problem, `"-0123456789`) == 0 { // the value
			flag += ":"
		}
		errs = append(errs, errors.New(flag+" "+problem))
	}
	if errs == nil {
		return err
	}
	return errors.Join(errs...)
}
