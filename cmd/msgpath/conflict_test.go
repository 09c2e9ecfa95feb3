package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/msgpath/msgpath"
)

// This test replaces the embedded lock, so it must not run in parallel.
func TestLockWithMergeConflictAdvisesMakeLock(t *testing.T) {
	lock := msgpath.Lock
	t.Cleanup(func() { msgpath.Lock = lock })
	msgpath.Lock = slices.Concat(lock, []byte("<<<<<<< HEAD\n"))
	_, err := readBuiltInLock()
	if err == nil {
		t.Fatal("a lock with a conflict marker is read")
	}
	if !strings.HasPrefix(err.Error(), "msgpath.lock: ") || !strings.HasSuffix(err.Error(), "run make lock") {
		t.Errorf("error %v, want the file and make lock", err)
	}
}
