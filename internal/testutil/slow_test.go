package testutil

import "testing"

func TestSlow(t *testing.T) {
	for value, wantEnabled := range map[string]bool{"": false, "1": true} {
		t.Setenv("MSGPATH_SLOW_TESTS", value)
		var spy skipSpy
		Slow(&spy)
		if spy.skipped == wantEnabled || SlowEnabled() != wantEnabled {
			t.Errorf("MSGPATH_SLOW_TESTS=%q: skipped is %v, SlowEnabled is %v", value, spy.skipped, SlowEnabled())
		}
	}
}

type skipSpy struct {
	testing.TB
	skipped bool
}

func (*skipSpy) Helper()       {}
func (s *skipSpy) Skip(...any) { s.skipped = true }
