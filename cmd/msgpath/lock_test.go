package main

import (
	"path/filepath"
	"testing"

	"github.com/msgpath/msgpath/verdict"
)

func TestLockReplacesALockOfAnEarlierTraceFormat(t *testing.T) {
	const stored = "../../test/compat/stored/testdata/"
	name := filepath.Join(t.TempDir(), "msgpath.lock")
	expectVerdict(t, verdict.ExitOK, "written", "lock", stored+"trace-3/benchmark-3.trace", "-o", name)
	expectVerdict(t, verdict.ExitOK, "written NOTHING COMPARED: the old lock had the earlier format trace-3",
		"lock", stored+"trace-4/shapes-4.trace", "-o", name)
}
