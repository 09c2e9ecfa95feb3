package compat

import "testing"

// A node of the last release and one of this tree exchange bursts of 2,000 messages through an old or a new hub.
func TestGossipWithLastRelease(t *testing.T) {
	programs := buildOldAndNew(t, "gossippeer")
	for i, name := range []string{"old", "new"} {
		t.Run(name+" hub", func(t *testing.T) {
			address, stopHub := startPeer(t, programs[i], "hub")
			_, stopOld := startPeer(t, programs[0], "old,"+address)
			_, stopNew := startPeer(t, programs[1], "new,"+address)
			if got, want := [3]string{stopOld(), stopNew(), stopHub()}, [3]string{"4000", "4000", "4000"}; got != want {
				t.Errorf("the old node, the new one and the hub have %q messages, want %q", got, want)
			}
		})
	}
}
