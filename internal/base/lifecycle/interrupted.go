package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// WithContextError returns err, the error of a call that was given ctx. If ctx has ended, the result also wraps
// ctx.Err(), so that errors.Is finds it. err itself may not wrap ctx.Err(): libp2p streams and database drivers report
// a cancellation with errors of their own, and context.Cause can return any error.
func WithContextError(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	ctxErr := ctx.Err()
	if deadline, ok := ctx.Deadline(); ctxErr == nil && ok && !time.Now().Before(deadline) {
		ctxErr = context.DeadlineExceeded // a stream with the same deadline has timed out just before ctx
	}
	if ctxErr == nil || errors.Is(err, ctxErr) {
		return err
	}
	return fmt.Errorf("%w: %w", ctxErr, err)
}
