package drivers

import (
	"context"
	"database/sql"
	"errors"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/jmoiron/sqlx"
	gormpostgres "gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/postgres"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
)

type (
	Order   struct{ Item string }
	Invoice struct{ Item string }
)

var errRefused = errors.New("refused")

// shop is an application that places orders and bills them.
type shop struct {
	db *sql.DB
	// place stores an order and calls enqueue in one transaction, which an error rolls back.
	place func(item string, enqueue func(*sql.Tx) error) error
	bill  func(ctx context.Context, tx *sql.Tx, item string) error
}

// exercise checks that orders, messages and invoices are committed and rolled back together.
func (s shop) exercise(t *testing.T) {
	ctx := waitContext(t)
	_, err := s.db.ExecContext(ctx, "CREATE TABLE orders (item TEXT); CREATE TABLE invoices (item TEXT)")
	check(t, err)
	d, err := delivery.New(postgres.NewSQL(s.db), delivery.Options{Consumer: "shop", Backoff: time.Millisecond, Poll: time.Millisecond})
	check(t, err)
	check(t, d.Migrate(ctx))
	d.Handle("orders", func(ctx context.Context, tx *sql.Tx, m delivery.Message) error {
		if err := s.bill(ctx, tx, string(m.Payload)); err != nil || m.Attempt > 1 {
			return err
		}
		return errRefused
	})
	for i, want := range []error{nil, errRefused, nil} {
		item := strconv.Itoa(i)
		if err := s.place(item, func(tx *sql.Tx) error {
			_, err := d.Enqueue(ctx, tx, delivery.Message{Topic: "orders", ContentTopic: "/shop/1/order/text", Payload: []byte(item)})
			check(t, err)
			return want
		}); !errors.Is(err, want) {
			t.Fatalf("order %d: got error %v, want %v", i, err, want)
		}
	}

	running, stop := context.WithCancel(ctx)
	defer stop()
	stopped := make(chan error, 1)
	go func() {
		stopped <- d.Run(running, func(ctx context.Context, topic string, data []byte) error {
			_, err := d.AcceptBytes(ctx, topic, data)
			return err
		})
	}()
	for pending := 1; pending > 0; {
		in, out, err := d.Status(ctx)
		check(t, err)
		pending = in.Pending + out.Pending
	}
	stop()
	check(t, <-stopped)
	for _, table := range []string{"orders", "invoices"} {
		var items []string
		check(t, sqlx.NewDb(s.db, "postgres").SelectContext(ctx, &items, "SELECT item FROM "+table+" ORDER BY item"))
		if !slices.Equal(items, []string{"0", "2"}) {
			t.Errorf("%s: got items %q, want 0 and 2", table, items)
		}
	}
}

func TestGORM(t *testing.T) {
	orm, err := gorm.Open(gormpostgres.Open(postgrestest.Database(t)), &gorm.Config{Logger: logger.Discard})
	check(t, err)
	db, err := orm.DB()
	check(t, err)
	defer db.Close()
	shop{
		db: db,
		place: func(item string, enqueue func(*sql.Tx) error) error {
			return orm.Transaction(func(tx *gorm.DB) error {
				if err := tx.Create(&Order{item}).Error; err != nil {
					return err
				}
				return enqueue(tx.Statement.ConnPool.(*sql.Tx))
			})
		},
		bill: func(ctx context.Context, tx *sql.Tx, item string) error {
			session := orm.WithContext(ctx)
			session.Statement.ConnPool = tx
			return session.Transaction(func(nested *gorm.DB) error { return nested.Create(&Invoice{item}).Error })
		},
	}.exercise(t)
}

func TestSqlx(t *testing.T) {
	t.Run("direct", func(t *testing.T) { exerciseSqlx(t, postgrestest.Database(t)) })
	t.Run("PgBouncer", func(t *testing.T) {
		exerciseSqlx(t, postgrestest.Pooled(t, postgrestest.Database(t), "server_round_robin = 1"))
	})
}

func exerciseSqlx(t *testing.T, url string) {
	db := sqlx.NewDb(connect(t, url, 8), "postgres")
	shop{
		db: db.DB,
		place: func(item string, enqueue func(*sql.Tx) error) error {
			tx, err := db.BeginTxx(t.Context(), nil)
			if err != nil {
				return err
			}
			defer tx.Rollback()
			if _, err := tx.NamedExec("INSERT INTO orders VALUES (:item)", Order{item}); err != nil {
				return err
			}
			if err := enqueue(tx.Tx); err != nil {
				return err
			}
			return tx.Commit()
		},
		bill: func(ctx context.Context, tx *sql.Tx, item string) error {
			// A sqlx.Tx that sqlx has not begun does not know its driver, so db binds the names.
			query, args, err := db.BindNamed("INSERT INTO invoices VALUES (:item) RETURNING item", Invoice{item})
			if err != nil {
				return err
			}
			return (&sqlx.Tx{Tx: tx, Mapper: db.Mapper}).GetContext(ctx, new(Invoice), query, args...)
		},
	}.exercise(t)
}
