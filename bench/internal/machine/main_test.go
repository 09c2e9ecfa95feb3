package machine

import (
	"testing"

	"github.com/msgpath/msgpath/internal/testutil"
)

func TestMain(m *testing.M) { testutil.DefaultCollector{M: m}.Run() }
