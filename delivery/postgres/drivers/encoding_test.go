package drivers

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/postgres"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
)

// A handler's error text is escaped only if the database refuses its characters. Such a text blocks neither other
// messages nor the heartbeat.
func TestErrorOutsideEncoding(t *testing.T) {
	for _, c := range []struct{ name, client, encoding, text, want string }{
		{"UTF8", "pq", "UTF8", "12 €", "12 €"},
		{"within LATIN1", "pq", "LATIN1", "12 £", "12 £"},
		{"outside LATIN1", "pq", "LATIN1", `"tea": 12 €`, `"tea": 12 \u20ac`},
		// pgx asks for no conversion, so the server reads the UTF-8 bytes as its own encoding.
		{"bytes in LATIN1", "pgx", "LATIN1", "12 €", "12 €"},
		{"bytes in EUC_JP", "pgx", "EUC_JP", "12 €", `12 \u20ac`},
	} {
		for _, batch := range []int{1, 8} {
			t.Run(fmt.Sprintf("%s/batch=%d", c.name, batch), func(t *testing.T) {
				url := databaseIn(t, c.encoding)
				if c.client == "pq" {
					requireRecorded(t, postgres.NewSQL(connect(t, url, 4)), batch, c.text, c.want)
					return
				}
				pool, err := pgxpool.New(t.Context(), url)
				check(t, err)
				defer pool.Close()
				requireRecorded(t, postgres.New(pool), batch, c.text, c.want)
			})
		}
	}
}

// databaseIn returns the URL of an empty database with an encoding.
func databaseIn(t *testing.T, encoding string) string {
	u, err := url.Parse(postgrestest.Database(t))
	check(t, err)
	name := rand.Text()
	create := fmt.Sprintf("CREATE DATABASE %q ENCODING '%s' TEMPLATE template0", name, encoding)
	_, err = connect(t, u.String(), 1).ExecContext(t.Context(), create)
	check(t, err)
	u.Path = "/" + name
	return u.String()
}

// requireRecorded lets messages fail with text in each possible way, and requires that db stores it as want.
func requireRecorded[Tx any](t *testing.T, db delivery.Database[Tx], batch int, text, want string) {
	ctx := waitContext(t)
	d, err := delivery.New(db, delivery.Options{
		Consumer: "test", Workers: 1, Batch: batch, Backoff: time.Hour, Logger: slog.New(slog.DiscardHandler),
	})
	check(t, err)
	check(t, d.Migrate(ctx))
	failure := errors.New(text)
	results := map[string]error{"later": delivery.Later(time.Hour, failure), "retry": failure, "dead": delivery.Dead(failure)}
	d.Handle("orders", func(_ context.Context, _ Tx, m delivery.Message) error { return results[m.ContentTopic] })
	for _, kind := range []string{"later", "retry", "dead", "healthy"} {
		_, err := d.Accept(ctx, delivery.Message{Topic: "orders", ContentTopic: kind})
		check(t, err)
	}
	running, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- d.Run(running, nil) }()
	for tick := time.Tick(5 * time.Millisecond); d.Stats().Completed+d.Stats().Failed < 3 && ctx.Err() == nil; <-tick {
	}
	stop()
	check(t, <-ended)
	if s := d.Stats(); s.Completed != 1 || s.Failed != 2 || s.Repeated != 0 {
		t.Fatalf("got stats %+v, want one completion, two failures and no repeat", s)
	}

	queue, err := db.Queue(ctx, "test", false)
	check(t, err)
	pending, err := db.Attempted(ctx, queue.ID, want, 0)
	check(t, err)
	if pending.Matching != 2 {
		t.Errorf("got %+v, want two pending messages with the reason %q", pending, want)
	}
	dead, err := db.Stuck(ctx, queue.ID, true, 0, 10)
	check(t, err)
	if len(dead) != 1 || dead[0].History[0].Reason != want {
		t.Errorf("got the dead letters %+v, want one with the reason %q", dead, want)
	}

	trouble := delivery.Trouble{Cause: delivery.CauseUnpublished, Detail: text}
	check(t, db.Report(ctx, queue.ID, delivery.Report{Lease: time.Minute, Trouble: trouble}))
	activity, err := db.Activity(ctx, queue.ID)
	check(t, err)
	if activity.Trouble.Detail != want {
		t.Errorf("got the trouble %q, want %q", activity.Trouble.Detail, want)
	}
}
