package negentropy

import "testing"

func TestDeprecatedDefaultsAreInEffect(t *testing.T) {
	got := Limits{}.withDefaults()
	for field, equal := range map[string]bool{
		"PeerFrameBytes": got.PeerFrameBytes == DefaultPeerFrameBytes,
		"PeerRanges":     got.PeerRanges == DefaultPeerRanges,
		"PeerIDs":        got.PeerIDs == DefaultPeerIDs,
		"Need":           got.Need == DefaultNeed,
		"Rounds":         got.Rounds == DefaultRounds,
	} {
		if !equal {
			t.Errorf("Default%s is not the default in %+v", field, got)
		}
	}
}
