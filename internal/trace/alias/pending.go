package alias

import (
	"context"

	"github.com/msgpath/msgpath/internal/change"
	"github.com/msgpath/msgpath/verdict"
)

// Examine reports that the aliasing check has not been moved to package change yet.
func Examine(ctx context.Context, c *change.Change, o Options) (before, after verdict.Aliasing, err error) {
	after.Unchecked = "it cannot build a base in place yet"
	return
}
