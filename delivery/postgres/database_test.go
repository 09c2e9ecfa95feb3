package postgres_test

import (
	"context"
	"database/sql"
	"os"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"
	"go.uber.org/goleak"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/deliverytest"
	"github.com/msgpath/msgpath/delivery/postgres"
	"github.com/msgpath/msgpath/internal/postgrestest"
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

// connectSQL is connect for database/sql.
func connectSQL(t testing.TB, url string) *sql.DB {
	t.Helper()
	db, err := sql.Open("pgx", url)
	if err != nil {
		t.Fatal(err)
	}
	db.SetMaxOpenConns(8)
	db.SetMaxIdleConns(8)
	t.Cleanup(func() { _ = db.Close() })
	return db
}

func TestSQLDatabase(t *testing.T) {
	if os.Getenv("MSGPATH_SLOW_TESTS") == "" {
		t.Skip("set MSGPATH_SLOW_TESTS to run the suite on database/sql too")
	}
	b := deliverytest.Backend[*sql.Tx]{
		Open: func(t *testing.T) delivery.Database[*sql.Tx] {
			return postgres.NewSQL(connectSQL(t, postgrestest.Database(t)))
		},
		Exec: func(ctx context.Context, tx *sql.Tx, sql string) error {
			_, err := tx.ExecContext(ctx, sql)
			return err
		},
	}
	t.Run("Database", func(t *testing.T) { deliverytest.Exercise(t, b) })
	t.Run("Delivery", func(t *testing.T) { deliverytest.ExerciseDelivery(t, b) })
}
