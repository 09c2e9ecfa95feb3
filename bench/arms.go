package bench

import (
	"cmp"

	"github.com/msgpath/msgpath/relay"
	"github.com/msgpath/msgpath/verdict"
)

// An Arm is one series that is measured beside others in one session.
type Arm struct {
	verdict.Series // Micro or Macro, and the arm's name in place of a path

	// Target makes what is driven, anew for each run.
	Target func(NodeOptions) Target

	// Where not zero, these replace the session's options.
	Messages, Window int
	Profile          Profile
	Archive          string

	// Process changes settings of the Go runtime for a run. Nil: they stay.
	Process func() (undo func())

	group string // arms of one scenario and group are compared, and so interleaved
	peers int    // relay peers behind the receiver
}

// options returns the session's options with the arm's own in their place.
func (a Arm) options(o Options) Options {
	o.Messages, o.Window = cmp.Or(a.Messages, o.Messages), cmp.Or(a.Window, o.Window)
	o.Archive = cmp.Or(a.Archive, o.Archive)
	if a.Profile.Sizes != nil {
		o.Profile = a.Profile
	}
	return o
}

// warmup returns how many messages a run of the arm has before those measured.
func (a Arm) warmup(o Options) int {
	if a.Scenario == Micro {
		return o.WarmupMicro
	}
	return o.WarmupMacro
}

// nodeArm returns this project's node on a path. set may change its options.
func nodeArm(scenario, name string, path relay.Path, set func(*NodeOptions)) Arm {
	var own NodeOptions
	if set != nil {
		set(&own)
	}
	return Arm{Series: verdict.Series{Scenario: scenario, Path: name}, peers: own.Peers, Target: func(o NodeOptions) Target {
		o.Path = path
		if set != nil {
			set(&o)
		}
		if scenario == Micro {
			return NewMicro(o)
		}
		return NewMacro(o)
	}}
}

// arms returns what is run, in order. Only this project's node has a micro.
func (o Options) arms() (arms []Arm) {
	if o.Arms != nil {
		return o.Arms
	}
	for _, scenario := range o.Scenarios {
		for _, name := range o.Paths {
			first := len(arms)
			if path, err := relay.ParsePath(name); err == nil {
				if o.LightPeers == 0 || o.WithoutLight {
					arms = append(arms, nodeArm(scenario, name, path, nil))
				}
				if o.LightPeers > 0 {
					arms = append(arms, nodeArm(scenario, name+verdict.LightSuffix, path, func(n *NodeOptions) { n.LightPeers = o.LightPeers }))
				}
			} else if scenario == Macro && name == PathRaw {
				arms = append(arms, Arm{Series: verdict.Series{Scenario: scenario, Path: name}, Target: NewRaw})
			}
			// The caches of four pairs of nodes take over 1 GB. Paths of similar cost, which
			// drift could confuse, are interleaved two at a time.
			if scenario == Macro && (name == PathRaw || name == relay.PathZerocopy.String()) {
				for i := first; i < len(arms); i++ {
					arms[i].group = "without copies"
				}
			}
		}
	}
	return arms
}
