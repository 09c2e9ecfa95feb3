package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// WithContextError returns the error of a call, which also wraps ctx's error if ctx has ended. Streams and
// drivers report a cancellation in their own words, and context.Cause need not wrap that error either.
func WithContextError(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	ended := ctx.Err()
	if deadline, ok := ctx.Deadline(); ended == nil && ok && !time.Now().Before(deadline) {
		ended = context.DeadlineExceeded // the timer of a stream with the same deadline has fired first
	}
	if ended == nil || errors.Is(err, ended) {
		return err
	}
	return fmt.Errorf("%w: %w", ended, err)
}
