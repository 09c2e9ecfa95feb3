package main

import (
	"errors"
	"regexp"
	"strings"

	"github.com/msgpath/msgpath/node"
)

// flagOfOption has the flag that sets each option, by the package that validates it.
var flagOfOption = map[string]map[string]string{
	"node": {
		"Listen": "--listen", "Peers": "--peer", "Security": "--security", "ConnsPerIP": "--conns-per-ip", "MaxConns": "--max-conns",
		"Archive": "--archive", "ArchiveWindow": "--archive-window", "Sync": "--sync", "SyncOptions.Interval": "--sync-interval",
		"Filter": "--filter", "Record": "--record", "Announce": "--announce", "TLS": "--tls-cert",
		"Waku.Cluster": "--cluster", "Waku.Shards": "--shards", "Waku.NetworkShards": "--network-shards",
		"Waku.NoRelay": "--no-relay", "Waku.NoFilter": "--no-filter",
	},
	"relay":   {"Topics": "--topic", "PeerRate": "--peer-rate"},
	"p2p":     {"Interval": "--sync-interval", "Range": "--sync-range"},
	"sqlite":  {"Interval": "--fsync-every"},
	"archive": {"Age": "--retain-age", "Count": "--retain-count"},
	"corpus":  {"MaxBytes": "--record-size"},
}

var (
	// optionError matches a line of a Validate method: the package, the option, and what is wrong.
	optionError = regexp.MustCompile(`^(?:node: options: Retention: )?(\w+): (?:options|retention): ([\w.]+)(?:\[\d+\])? (.*)`)
	// optionName matches the name of an option, or quoted text, which is the user's.
	optionName = regexp.MustCompile(`"(?:\\.|[^"\\])*"|\b[A-Z]\w*(?:\.\w+)?`)
)

// validate returns the errors of o.Validate with flags in place of Go fields. An error about an option
// that no flag sets follows from another, and is returned only if there is no other.
func validate(o node.Options) error {
	err := o.Validate()
	if err == nil {
		return nil
	}
	var errs []error
	for line := range strings.SplitSeq(err.Error(), "\n") {
		m := optionError.FindStringSubmatch(line)
		if m == nil || flagOfOption[m[1]][m[2]] == "" {
			continue
		}
		flags := flagOfOption[m[1]]
		flag, problem := flags[m[2]], optionName.ReplaceAllStringFunc(m[3], func(word string) string {
			if flag, ok := flags[word]; ok {
				return flag
			}
			return word
		})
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
