package postgres

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
)

// Once an outage has outlasted Options.Patience, inserts are not retried.
func TestOneAttemptAfterPatience(t *testing.T) {
	server := postgrestest.Start(t)
	d, err := Options{Logger: slog.New(slog.DiscardHandler)}.Open(t.Context(), server.URL())
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	if err := server.Stop(); err != nil {
		t.Fatal(err)
	}
	d.outage.lastErr, d.outage.since = io.EOF, time.Now().Add(-DefaultPatience)
	ctx, cancel := context.WithTimeout(t.Context(), DefaultPatience/2)
	defer cancel()
	_, err = d.Insert(ctx, []archive.Row{archivetest.Numbered(1, 1, 8)})
	if err == nil || !strings.Contains(err.Error(), "given up") || ctx.Err() != nil {
		t.Errorf("insert: %v, want it given up at once", err)
	}
}

// A canceled insert says nothing about the server, so it must not change the result of Ready.
func TestCanceledInsertDoesNotChangeReadiness(t *testing.T) {
	d := openFilled(t, 0)
	d.options.Logger = slog.New(slog.DiscardHandler)
	for _, lastErr := range []error{nil, io.EOF} {
		d.outage.lastErr = lastErr
		holder, err := d.queryPool.Begin(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := holder.Exec(t.Context(), "LOCK TABLE messages"); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { _, err := d.Insert(ctx, []archive.Row{archivetest.Numbered(1, 1, 8)}); done <- err }()
		for waiting := false; !waiting; {
			if err := d.queryPool.QueryRow(t.Context(), "SELECT EXISTS (SELECT FROM pg_locks WHERE NOT granted)").Scan(&waiting); err != nil {
				t.Fatal(err)
			}
		}
		cancel()
		if err := <-done; !errors.Is(err, context.Canceled) {
			t.Errorf("insert: %v, want it canceled", err)
		}
		if got := d.Ready(); !errors.Is(got, lastErr) {
			t.Errorf("ready: %v, was %v before", got, lastErr)
		}
		if err := holder.Rollback(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}

// The SQLSTATE, not the text, decides whether a server error is transient.
func TestTransientErrors(t *testing.T) {
	state := func(code string) error {
		return fmt.Errorf("x: %w", &pgconn.PgError{Code: code, Message: "terminating connection"})
	}
	for _, code := range []string{"08006", "08P01", "57P01", "57P02", "57P03", "40P01", "40001", "53300", "57014", "25P03", "25006"} {
		if !isTransient(state(code)) {
			t.Errorf("SQLSTATE %s is not transient", code)
		}
	}
	for _, code := range []string{"42P01", "28P01", "3D000", "53100", "23514", "57000", "", "0"} {
		if isTransient(state(code)) {
			t.Errorf("SQLSTATE %s is transient", code)
		}
	}
	for err, want := range map[error]bool{
		io.EOF: true, io.ErrUnexpectedEOF: true, errCommitPending: true, context.DeadlineExceeded: true, pgconn.ErrConnClosed: true,
		context.Canceled: false, errors.New("connection refused"): false,
	} {
		if isTransient(err) != want {
			t.Errorf("%v is transient: %v, want %v", err, !want, want)
		}
	}
}
