package lifecycle_test

import (
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/msgpath/msgpath/internal/base/lifecycle"
)

func TestWarningIsDueEveryTenSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w lifecycle.Warning
		timesByCall := make(map[int]int)
		for i := range 500 { // 25 s
			if times := w.Due(); times > 0 {
				timesByCall[i] = times
			}
			time.Sleep(50 * time.Millisecond)
		}
		if want := map[int]int{0: 1, 200: 200, 400: 200}; !maps.Equal(timesByCall, want) {
			t.Errorf("lines were due at %v, want %v", timesByCall, want)
		}
	})
}
