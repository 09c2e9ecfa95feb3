package trees

import (
	"runtime"
	"testing"
	"weak"
)

// The backing arrays of Router.arrivals and link.pending must not keep an expired message in memory.
func TestAnnouncedMessageIsFreed(t *testing.T) {
	s := script{Router: New(maxDelay)}
	for _, step := range []string{
		"first old A 7", "close old B", "forward old B",
		"first second A 7", "first third A 7", // Router.arrivals now has room for "next" without reallocating
		"wait " + (2 * messageTTL).String(),
	} {
		s.step(t, step)
	}
	old := weak.Make(s.messages["old"])
	s.step(t, "first next A 7")
	if runtime.GC(); old.Value() != nil {
		t.Error("the expired message is still in memory")
	}
	runtime.KeepAlive(s.Router)
}
