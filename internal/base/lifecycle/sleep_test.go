package lifecycle

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestSleep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		began := time.Now()
		first, second := Sleep(ctx, 2*time.Second), Sleep(ctx, time.Hour)
		if first != nil || !errors.Is(second, context.DeadlineExceeded) || time.Since(began) != 3*time.Second {
			t.Errorf("got %v and %v after %v", first, second, time.Since(began))
		}
	})
}
