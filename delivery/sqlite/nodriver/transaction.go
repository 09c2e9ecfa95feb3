package nodriver

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/msgpath/msgpath/delivery/internal/perpool"
	"github.com/msgpath/msgpath/internal/lifecycle"
)

const (
	busyTimeout = 10 * time.Second // how long a transaction waits for writers elsewhere
	errorCode   = 1                // SQLite's code for a statement that is wrong
	busyCode    = 5                // and for a lock that another connection has
)

// Transact implements delivery.Database. The transaction has the write lock from its beginning.
func (d *Database) Transact(ctx context.Context, write func(*sql.Tx) error) error {
	return ofTransaction(d.transact(ctx, write))
}

// TransactOwn implements delivery.Bookkeeper.
func (d *Database) TransactOwn(ctx context.Context, write func(*sql.Tx) error) error {
	return ofTransaction(d.transact(ctx, write))
}

func ofTransaction(err error) error {
	if err != nil {
		return fmt.Errorf("sqlite: transaction: %w", err)
	}
	return nil
}

// TransactMessage implements delivery.Completer. The message is completed before write runs: if a driver
// lets write commit too early, its effect is not repeated.
func (d *Database) TransactMessage(ctx context.Context, token, id int64, write func(*sql.Tx) error) error {
	return ofTransaction(d.transact(ctx, func(tx *sql.Tx) error {
		if n, err := d.complete(context.WithoutCancel(ctx), tx, token, []int64{id}); n == 0 || err != nil {
			return err
		}
		return d.Savepoint(ctx, tx, write)
	}))
}

func (d *Database) transact(ctx context.Context, write func(*sql.Tx) error) error {
	return d.transactAs(ctx, background, write)
}

func (d *Database) transactAs(ctx context.Context, u urgency, write func(*sql.Tx) error) error {
	pass, err := d.takeTurn(ctx, u)
	if err != nil {
		return err
	}
	conn, err := d.connect(ctx)
	if err != nil {
		pass(time.Now())
		return err
	}
	var complete atomic.Bool
	unhook := onCommit(conn, func() (refused int32) {
		if !complete.Load() {
			refused = 1
		}
		return refused
	})
	tx, err := d.begin(ctx, conn)
	locked := time.Now()
	end := sync.OnceFunc(func() {
		if tx != nil {
			_ = tx.Rollback() // does nothing after Commit
		}
		unhook()
		_ = conn.Close()
		if errors.Is(context.Cause(ctx), perpool.ErrFull) {
			time.AfterFunc(drainPause, func() { pass(time.Now()) })
			return
		}
		pass(locked)
	})
	defer end()
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, end)() // write may never return
	stop := perpool.Watch{Pool: perpool.SQL{DB: d.db}}.Start(ctx)
	defer stop()
	if err := write(tx); err != nil {
		return err
	}
	complete.Store(true)
	return tx.Commit()
}

// connect returns a connection. The frequent statements are prepared first, as a pool may have only one.
func (d *Database) connect(ctx context.Context) (*sql.Conn, error) {
	if d.prepared.Load() == nil {
		if err := d.prepare(ctx); err != nil {
			return nil, err
		}
	}
	return d.db.Conn(ctx)
}

// onCommit lets SQLite ask f before each commit of a connection, and roll back unless the answer is 0.
// So nothing of a transaction is committed too early: not if a handler calls Commit, and not if SQLite has
// rolled back by itself, after which each further statement is a transaction of its own.
//
// It does nothing with a driver that lacks the method of modernc.org/sqlite. That is found by reflection,
// because the type of its parameter belongs to the package that registers the driver.
func onCommit(conn *sql.Conn, f func() int32) (unhook func()) {
	unhook = func() {}
	_ = conn.Raw(func(driverConn any) error { // has an error only if the connection is lost
		register, hook := reflect.ValueOf(driverConn).MethodByName("RegisterCommitHook"), reflect.ValueOf(f)
		if !register.IsValid() || register.Type().NumIn() != 1 || !hook.Type().AssignableTo(register.Type().In(0)) {
			return nil
		}
		register.Call([]reflect.Value{hook})
		unhook = func() {
			_ = conn.Raw(func(any) error { register.Call([]reflect.Value{reflect.Zero(hook.Type())}); return nil })
		}
		return nil
	})
	return unhook
}

// begin begins a transaction and takes the write lock, whatever the application has set _txlock and
// busy_timeout to.
func (d *Database) begin(ctx context.Context, conn *sql.Conn) (*sql.Tx, error) {
	for start, pause := time.Now(), time.Millisecond; ; pause = min(2*pause, 20*time.Millisecond) {
		tx, err := conn.BeginTx(ctx, nil)
		if err == nil {
			if d.prepared.Load() != nil {
				_, err = d.exec(ctx, tx, lockSQL)
			}
			if err == nil {
				return tx, nil
			}
			_ = tx.Rollback()
		}
		if code(err) != busyCode || time.Since(start) > busyTimeout {
			return nil, err
		}
		if err := lifecycle.Sleep(ctx, pause); err != nil {
			return nil, err
		}
	}
}

// coded is an error of modernc.org/sqlite, or of a driver that is derived from it.
type coded interface {
	error
	Code() int
}

// code returns SQLite's primary code of an error, 0 for an error of something else.
func code(err error) int {
	if e, ok := errors.AsType[coded](err); ok {
		return e.Code() & 0xff
	}
	return 0
}

// Savepoint implements delivery.Database.
//
// SQLite rolls the whole transaction back if a context ends while a statement writes, or if the disk is
// full. Each further statement would be a transaction of its own, so Savepoint then ends tx.
func (d *Database) Savepoint(ctx context.Context, tx *sql.Tx, write func(*sql.Tx) error) (err error) {
	ctx = context.WithoutCancel(ctx)
	if _, err := tx.ExecContext(ctx, "SAVEPOINT delivery"); err != nil {
		return fmt.Errorf("sqlite: savepoint: %w", err)
	}
	end := "ROLLBACK TO delivery; RELEASE delivery"
	defer func() {
		if _, lost := tx.ExecContext(ctx, end); lost != nil {
			_ = tx.Rollback()
			err = errors.Join(err, fmt.Errorf("sqlite: the transaction was rolled back: %w", lost))
		}
	}()
	if err = write(tx); err == nil {
		end = "RELEASE delivery"
	}
	return err
}
