package p2p

import "testing"

func TestDeprecatedDefaultsAreInEffect(t *testing.T) {
	got := Options{}.withDefaults()
	for field, equal := range map[string]bool{
		"Range":         got.Range == DefaultRange,
		"Settle":        got.Settle == DefaultSettle,
		"FrameBytes":    got.FrameBytes == DefaultFrameBytes,
		"Ranges":        got.Ranges == DefaultRanges,
		"Rounds":        got.Rounds == DefaultRounds,
		"Claims":        got.Claims == DefaultClaims,
		"Ask":           got.Ask == DefaultAsk,
		"ServeMessages": got.ServeMessages == DefaultServeMessages,
		"ServeBytes":    got.ServeBytes == DefaultServeBytes,
		"StepTime":      got.StepTime == DefaultStepTime,
		"SessionTime":   got.SessionTime == DefaultSessionTime,
		"Sessions":      got.Sessions == DefaultSessions,
		"PeerRate":      got.PeerRate == DefaultPeerRate,
		"PeerPeriod":    got.PeerPeriod == DefaultPeerPeriod,
		"ShunTime":      got.ShunTime == DefaultShunTime,
		"Refusals":      got.Refusals == DefaultRefusals,
		"RefusalTTL":    got.RefusalTTL == DefaultRefusalTTL,
	} {
		if !equal {
			t.Errorf("Default%s is not the default in %+v", field, got)
		}
	}
}
