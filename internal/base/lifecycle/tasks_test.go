package lifecycle

import (
	"testing"
	"testing/synctest"
)

func TestTasks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tasks Tasks[string]
		replaced, endReplaced, _ := tasks.Start(t.Context(), "a")
		other, endOther, _ := tasks.Start(t.Context(), "b")
		next, endNext, _ := tasks.Start(t.Context(), "a")
		if replaced.Err() == nil || other.Err() != nil || next.Err() != nil {
			t.Errorf("contexts: %v, %v, %v, want only the first to have ended", replaced.Err(), other.Err(), next.Err())
		}
		endReplaced()
		endOther()

		stopped := make(chan struct{})
		go func() { tasks.Stop(); close(stopped) }()
		synctest.Wait()
		if next.Err() == nil || isClosed(stopped) {
			t.Errorf("context: %v; Stop has returned: %v, want it to cancel and wait", next.Err(), isClosed(stopped))
		}
		endNext()
		<-stopped
		if _, _, ok := tasks.Start(t.Context(), "c"); ok || len(tasks.cancels) > 0 {
			t.Errorf("after Stop, a task starts: %v, and %d are remembered", ok, len(tasks.cancels))
		}
	})
}
