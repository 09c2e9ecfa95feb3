package acceptance

import (
	"testing"

	"github.com/msgpath/msgpath/relay"
	"github.com/msgpath/msgpath/verdict"
)

func TestJudgeUntimedRuns(t *testing.T) {
	recordWith := func(reason string) *verdict.Record {
		return &verdict.Record{Runs: []verdict.Run{{Series: microBaseline}, {Series: macroBaseline, Unusable: reason}}}
	}
	valid, lost, written := recordWith(""), recordWith("a message was lost"), recordWith(relay.ErrModified.Error()+" by a stage")
	expect(t, judgeUntimedRuns(valid, valid), verdict.CriterionPass, "all 2 untimed runs are valid")
	expect(t, judgeUntimedRuns(lost, valid), verdict.CriterionFail, "macro baseline is invalid")
	expect(t, judgeUntimedRuns(lost, lost), verdict.CriterionNotRun, "is invalid too")
	expect(t, judgeUntimedRuns(written, lost), verdict.CriterionFail, "by a stage")
	expect(t, judgeUntimedRuns(new(verdict.Record), lost), verdict.CriterionNotRun, "crashed")
}
