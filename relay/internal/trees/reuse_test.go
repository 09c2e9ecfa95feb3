package trees

import (
	"runtime"
	"testing"
	"weak"
)

// TestAnnouncedMessageIsFreed: the arrays of the arrivals and of a link's pending messages outlast a message, and
// must not keep it in memory.
func TestAnnouncedMessageIsFreed(t *testing.T) {
	s := script{Router: New(maxDelay)}
	for _, step := range []string{
		"first old A 7", "close old B", "forward old B",
		"first second A 7", "first third A 7", // their array now has room for one more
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
