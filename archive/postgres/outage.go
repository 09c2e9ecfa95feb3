package postgres

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/sethvargo/go-retry"

	"github.com/msgpath/msgpath/archive"
)

// Waits between the attempts of an insert: the first, and the longest, to which
// they double.
const (
	firstWait = 50 * time.Millisecond
	lastWait  = 2 * time.Second
)

// transient are the SQLSTATEs after which the same statement may work on a new
// connection. A class has two characters.
var transient = map[string]bool{
	"08":    true, // connection exceptions
	"25006": true, // read-only: a standby, until it is promoted or another answers
	"25P03": true, // idle in a transaction for too long: this process was suspended
	"40001": true, // serialization failure
	"40P01": true, // deadlock
	"53300": true, // too many connections
	"55P03": true, // lock not available
	"57014": true, // statement timeout, or told to cancel
	"57P01": true, // shut down by an administrator
	"57P02": true, // another of the server's processes crashed
	"57P03": true, // starting up or shutting down
	"57P05": true, // idle for too long
}

// isTransient reports whether the same may work later, without a change on this side.
func isTransient(err error) bool {
	var refusal *pgconn.PgError
	if errors.As(err, &refusal) { // also inside a ConnectError
		return transient[refusal.Code] || len(refusal.Code) == 5 && transient[refusal.Code[:2]]
	}
	var connect *pgconn.ConnectError
	var network net.Error
	return errors.As(err, &connect) || errors.As(err, &network) || errors.Is(err, errUndecided) ||
		errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, net.ErrClosed) ||
		errors.Is(err, pgconn.ErrConnClosed) || errors.Is(err, context.DeadlineExceeded)
}

// retryWhileAway repeats attempt while its error is transient, until the server has been
// away for Options.Patience. From then on each call makes one attempt, so that the
// messages of a full queue do not each wait for so long. ctx ends it, unless the answer
// to a commit is lost.
func (d *Database) retryWhileAway(ctx context.Context, attempt func(context.Context) (lost bool, err error)) error {
	waits := retry.WithJitterPercent(20, retry.WithCappedDuration(lastWait, retry.NewExponential(firstWait)))
	for {
		lost, err := attempt(ctx)
		if ctx.Err() != nil && errors.Is(err, context.Canceled) {
			return err // which says nothing about the server
		}
		if err == nil || !isTransient(err) {
			d.outage.end(d.options.Logger)
			return err
		}
		left := d.options.Patience - d.outage.begin(err, d.options.Logger)
		if left <= 0 {
			return fmt.Errorf("given up after %v: %w", d.options.Patience, err)
		}
		if lost {
			ctx = context.WithoutCancel(ctx)
		}
		wait, _ := waits.Next()
		select {
		case <-time.After(min(wait, left)):
		case <-ctx.Done():
			return err
		case <-d.closing:
			return fmt.Errorf("%w while waiting: %w", archive.ErrClosed, err)
		}
	}
}

// outage is the time during which the server is away.
type outage struct {
	mu    sync.Mutex
	why   error // of the last attempt; nil: there is no outage
	since time.Time
}

// begin notes a failed attempt and returns how long the outage has lasted.
func (o *outage) begin(why error, log *slog.Logger) time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.why == nil {
		o.since = time.Now()
		log.Warn("postgres is away, writes wait", "error", why)
	}
	o.why = why
	return time.Since(o.since)
}

// end notes that the server has answered.
func (o *outage) end(log *slog.Logger) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.why != nil {
		log.Info("postgres is back", "after", time.Since(o.since))
	}
	o.why = nil
}

// Ready returns nil, or why inserts wait for the server or have given up on it. It also reports a
// node with another retention that joined before this one and was out of reach then.
func (d *Database) Ready() error {
	if c := d.claim.Load(); c != nil {
		if conflict := c.behind.Load(); conflict != nil {
			return fmt.Errorf("postgres: %w", *conflict)
		}
	}
	d.outage.mu.Lock()
	defer d.outage.mu.Unlock()
	if d.outage.why != nil {
		return fmt.Errorf("postgres: away: %w", d.outage.why)
	}
	return nil
}
