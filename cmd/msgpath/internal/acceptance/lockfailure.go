package acceptance

import (
	"strings"

	"github.com/msgpath/msgpath/verdict"
)

// The evidence of a criterion that has failed against a lock is a list of statements, followed by lockAdvice. A
// statement is a verdict of msgpath diff with its sentence, such as "WORSE: frame.go:8 copies every message once more".
const (
	statementSeparator = "; also "
	lockAdvice         = "; if that is intended, run make lock"
)

// lockFailure returns the result of a failed comparison with a lock, which "make lock" would accept.
func lockFailure(statements ...string) result {
	return fail("%s%s", strings.Join(statements, statementSeparator), lockAdvice)
}

// LockStatements returns the statements with which c has failed against msgpath.lock or routes.lock. It returns nil if
// c has another outcome or another cause.
func LockStatements(c verdict.Criterion) []string {
	list, isLockFailure := strings.CutSuffix(c.Evidence, lockAdvice)
	if !isLockFailure {
		return nil
	}
	return strings.Split(list, statementSeparator)
}
