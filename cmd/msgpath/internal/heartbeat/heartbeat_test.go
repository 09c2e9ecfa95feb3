package heartbeat

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestLinesComeUntilTheStepEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		stop := Still(&out, "building main")
		time.Sleep(40 * time.Second)
		stop()
		time.Sleep(time.Minute)
		const want = "msgpath: still building main after 15 s\nmsgpath: still building main after 30 s\n"
		if out.String() != want {
			t.Errorf("got:\n%swant:\n%s", &out, want)
		}
	})
}
