package bench

import (
	"testing"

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
		{Series: verdict.Series{Scenario: Macro, Path: PathRaw}, Target: NewRaw},
		{Series: verdict.Series{Scenario: Macro, Path: "by-hand"}, Target: func(n NodeOptions) Target {
			return &referenceRelay{options: n, gossipPair: gossipPair{links: n.links}}
		}},
	}
	expectReasons(t, o, map[string]string{PathRaw: "", "by-hand": ""})
}
