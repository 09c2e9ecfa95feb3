package delivery_test

import (
	"context"
	"database/sql"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"go.uber.org/goleak"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/deliverytest"
	"github.com/msgpath/msgpath/delivery/postgres"
	"github.com/msgpath/msgpath/delivery/sqlite"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(postgrestest.Main(m)) }

func TestSQLite(t *testing.T) {
	deliverytest.ExerciseDelivery(t, deliverytest.Backend[*sql.Tx]{
		Open: func(t *testing.T) delivery.Database[*sql.Tx] {
			db, err := sqlite.Open(filepath.Join(t.TempDir(), "app.db"))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() {
				if err := db.Close(); err != nil {
					t.Error(err)
				}
			})
			return sqlite.New(db)
		},
		Exec: func(ctx context.Context, tx *sql.Tx, query string) error {
			_, err := tx.ExecContext(ctx, query)
			return err
		},
		Query: func(ctx context.Context, tx *sql.Tx, query string) (values []string, err error) {
			rows, err := tx.QueryContext(ctx, query)
			if err != nil {
				return nil, err
			}
			defer rows.Close()
			for rows.Next() {
				var v string
				if err := rows.Scan(&v); err != nil {
					return nil, err
				}
				values = append(values, v)
			}
			return values, rows.Err()
		},
		Serial: true,
	})
}

func TestPostgres(t *testing.T) {
	deliverytest.ExerciseDelivery(t, deliverytest.Backend[pgx.Tx]{
		Open: func(t *testing.T) delivery.Database[pgx.Tx] {
			pool, err := pgxpool.New(t.Context(), postgrestest.Database(t))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(pool.Close)
			return postgres.New(pool)
		},
		Exec: func(ctx context.Context, tx pgx.Tx, query string) error { _, err := tx.Exec(ctx, query); return err },
		Query: func(ctx context.Context, tx pgx.Tx, query string) ([]string, error) {
			rows, _ := tx.Query(ctx, query) // CollectRows returns its error
			return pgx.CollectRows(rows, pgx.RowTo[string])
		},
	})
}
