package selfbuild

import (
	"testing"

	"github.com/msgpath/msgpath/internal/testutil"
)

func TestMain(m *testing.M) {
	testutil.IsolateGit()
	m.Run()
}
