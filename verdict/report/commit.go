package report

import (
	"fmt"
	"strings"

	"github.com/msgpath/msgpath/verdict"
)

// dirtyMark follows the commit of a build with uncommitted changes.
const dirtyMark = "+dirty"

// shortCommit abbreviates a commit, and keeps its dirtyMark.
func shortCommit(commit string) string {
	hash, isDirty := strings.CutSuffix(commit, dirtyMark)
	short := fmt.Sprintf("%.12s", hash)
	if isDirty {
		short += dirtyMark
	}
	return short
}

// commitOf names the commit that a run measured, for use in a sentence. It returns "" if the run does not say.
func commitOf(run verdict.Record) string {
	commit := run.Environment["commit"]
	if commit == "" {
		return ""
	}
	return "commit " + strings.Replace(shortCommit(commit), dirtyMark, " with uncommitted changes", 1)
}
