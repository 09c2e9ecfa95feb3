package postgres_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"go.uber.org/goleak"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/deliverytest"
	"github.com/msgpath/msgpath/delivery/postgres"
	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(postgrestest.Main(m)) }

// connect returns a pool on the database at url, which is closed at the end of t.
func connect(t testing.TB, url string) *pgxpool.Pool {
	t.Helper()
	pool, err := pgxpool.New(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(pool.Close)
	return pool
}

func TestDatabase(t *testing.T) {
	deliverytest.Exercise(t, deliverytest.Backend[pgx.Tx]{
		Open: func(t *testing.T) delivery.Database[pgx.Tx] {
			return postgres.New(connect(t, postgrestest.Database(t)))
		},
		Exec: func(ctx context.Context, tx pgx.Tx, sql string) error { _, err := tx.Exec(ctx, sql); return err },
	})
}

func TestSQLDatabase(t *testing.T) {
	testutil.Slow(t)
	exercise(t, viaSQL, postgrestest.Database)
}

// exercise runs the whole of deliverytest on databases at the URLs that database returns.
func exercise[Tx any](t *testing.T, c client[Tx], database func(testing.TB) string) {
	b := deliverytest.Backend[Tx]{
		Open:  func(t *testing.T) delivery.Database[Tx] { return c.open(t, database(t), postgres.Options{}, nil).db },
		Exec:  c.exec,
		Query: c.query,
	}
	t.Run("Database", func(t *testing.T) { deliverytest.Exercise(t, b) })
	t.Run("Delivery", func(t *testing.T) { deliverytest.ExerciseDelivery(t, b) })
}
