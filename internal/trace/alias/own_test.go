package alias

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/msgpath/msgpath/internal/testutil"
)

// The zerocopy path shares one buffer among all consumers of a message. With an empty base, every
// line of its packages counts as changed.
func TestOwnZeroCopyPath(t *testing.T) {
	needLinux(t)
	if os.Getenv("MSGPATH_LONG_TESTS") == "" {
		t.Skip("compiles libp2p once more; set MSGPATH_LONG_TESTS")
	}
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	env := []string{"MSGPATH_SLOW_TESTS=", "MSGPATH_LONG_TESTS=", testutil.FastCompiler}
	head := Tree{Dir: root, Env: env, Packages: make(map[string]string)}
	for _, name := range []string{"message", "relay"} {
		head.Packages["github.com/msgpath/msgpath/"+name] = filepath.Join(root, name)
	}
	c, err := Compare(Tree{}, head)
	if err != nil {
		t.Fatal(err)
	}
	_, after, err := c.Examine(t.Context(), optionsFor(t, c))
	if err != nil {
		t.Fatal(err)
	}
	a := after.Aliasing
	t.Logf("%d lines, %d tests, %d benchmarks: %q", a.Places, a.Tests, a.Benchmarks, a.Limitations)
	if a.Packages != len(head.Packages) || a.Places == 0 {
		t.Errorf("too little was examined: %+v", a)
	}
	for _, use := range a.Uses {
		if use.After != "shared" {
			t.Errorf("invalid bytes are used: %+v", use)
		}
	}
}
