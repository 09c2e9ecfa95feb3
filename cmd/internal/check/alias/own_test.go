package alias

import (
	"os"
	"testing"

	"github.com/msgpath/msgpath/cmd/internal/check/change"
	"github.com/msgpath/msgpath/cmd/internal/gotree"
)

// msgpath's zerocopy path shares one buffer among all consumers of a message. The aliasing check compares it with
// an empty tree, so every line counts as changed.
func TestOwnZeroCopyPath(t *testing.T) {
	needLinux(t)
	if os.Getenv("MSGPATH_LONG_TESTS") == "" {
		t.Skip("compiles libp2p with tracing; set MSGPATH_LONG_TESTS")
	}
	t.Setenv("GOWORK", "")
	t.Setenv("GOFLAGS", "-timeout=10m")
	t.Setenv("MSGPATH_SLOW_TESTS", "")
	t.Setenv("MSGPATH_LONG_TESTS", "")
	head, err := gotree.Open(t.Context(), gotree.Options{Dir: "../../../..", Patterns: []string{"./message", "./relay"}})
	if err != nil {
		t.Fatal(err)
	}
	defer head.Close()
	c := change.Of(&gotree.Tree{}, head)
	_, after, err := examine(t.Context(), c, optionsFor(t, c))
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%d tests, %d benchmarks: %q", after.Tests, after.Benchmarks, after.Limitations)
	if after.Packages != len(head.Checked) || after.Tests == 0 {
		t.Errorf("too little was examined: %+v", after)
	}
	for _, use := range after.Uses {
		t.Errorf("invalid bytes are used: %+v", use)
	}
}
