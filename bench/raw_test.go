package bench

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/config"

	"github.com/msgpath/msgpath/bench/internal/bare"
	"github.com/msgpath/msgpath/relay"
	"github.com/msgpath/msgpath/verdict"
)

// Gossipsub's outbound queue must not overflow at the largest Options.Window (messages in flight). On a slow link, most
// messages wait in the publisher's queue, and each needs a second slot for its IDONTWANT.
func TestBareGossipsubHoldsTheLargestWindow(t *testing.T) {
	o := tinyOptions(Macro, PathRaw)
	o.Window, o.Messages = relay.DefaultSubscription, relay.DefaultSubscription
	o.Link, o.Profile = "10ms", Profile{Sizes: []int{2000}, Mix: []int{100}}
	o.Arms = []Arm{
		{Series: verdict.Series{Scenario: Macro, Path: PathRaw}, Target: newRaw},
		{Series: verdict.Series{Scenario: Macro, Path: "by-hand"}, Target: func(n NodeOptions) Target {
			return &referenceRelay{options: n, gossipPair: gossipPair{links: n.links}}
		}},
	}
	expectReasons(t, o, map[string]string{PathRaw: "", "by-hand": ""})
}

// The default relay.Path is zerocopy, whose tuning the path raw must not inherit.
func TestOnlyRawTunedCombinesWrites(t *testing.T) {
	mesh := func(path string) bare.Options {
		return meshArm(path, "").newTarget(smallMesh(path), NodeOptions{}).(*meshTarget).options.bareOptions()
	}
	for name, c := range map[string]struct {
		options bare.Options
		want    bool
	}{
		"macro raw":      {newRaw(NodeOptions{}).(*rawTarget).bareOptions(), false},
		"mesh raw":       {mesh(PathRaw), false},
		"mesh raw+tuned": {mesh(rawTuned), true},
	} {
		var host libp2p.Config
		if err := host.Apply(c.options.Host()...); err != nil {
			t.Fatal(err)
		}
		combinesWrites := slices.ContainsFunc(host.SecurityTransports, func(s config.Security) bool {
			return strings.Contains(fmt.Sprintf("%T", s.Constructor), "coalesce")
		})
		if combinesWrites != c.want {
			t.Errorf("%s: combines writes: %v, want %v", name, combinesWrites, c.want)
		}
	}
}
