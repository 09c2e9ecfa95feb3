package powerloss_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/msgpath/msgpath/delivery/sqlite"
	"github.com/msgpath/msgpath/internal/testutil/powerloss"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// long reports whether the proofs take all their samples.
var long = os.Getenv("MSGPATH_LONG_TESTS") != ""

func onSQLite(db *sql.DB) database[*sql.Tx] {
	return database[*sql.Tx]{
		Database: sqlite.New(db),
		exec: func(ctx context.Context, tx *sql.Tx, query string) error {
			_, err := tx.ExecContext(ctx, query)
			return err
		},
		column: func(ctx context.Context, query string) (all []string, err error) {
			rows, err := db.QueryContext(ctx, query)
			if err != nil {
				return nil, err
			}
			defer rows.Close()
			for rows.Next() {
				var value string
				if err := rows.Scan(&value); err != nil {
					return nil, err
				}
				all = append(all, value)
			}
			return all, rows.Err()
		},
	}
}

// auditFile is audit for a database file.
func auditFile(ctx context.Context, file string, l *ledger, messages []string) error {
	db, err := sqlite.Open(file)
	if err != nil {
		return err
	}
	err = audit(ctx, onSQLite(db), l, messages)
	damage, checkErr := onSQLite(db).column(ctx, "PRAGMA integrity_check")
	if !slices.Equal(damage, []string{"ok"}) {
		err = errors.Join(err, fmt.Errorf("damaged: %v", damage))
	}
	return errors.Join(err, checkErr, db.Close())
}

// TestPowerLoss runs a shop once, and then looks at what a loss of power at random moments would
// have left.
func TestPowerLoss(t *testing.T) {
	for _, c := range []struct {
		journal, synchronous string
		durable              bool // else the test must see a commit get lost
		losses               int  // of the whole proof
	}{
		{"WAL", "FULL", true, 1000},
		{"TRUNCATE", "FULL", true, 100},
		{"PERSIST", "FULL", true, 100},
		{"DELETE", "EXTRA", true, 100},
		{"WAL", "NORMAL", false, 100},
	} {
		losses := c.losses
		if !long {
			losses = 8
		}
		t.Run(c.journal+" "+c.synchronous, func(t *testing.T) {
			disk := powerloss.New(t)
			moments, messages := run(t, disk, c.journal, c.synchronous)
			violations, operations := 0, disk.Len()
			for seed := range uint64(losses) {
				r := rand.New(rand.NewPCG(seed, 1))
				at := r.IntN(operations + 1)
				left := disk.Lose(t, r, at)
				first := left.Len()
				l, recovery := newLedger(left, moments.before(at))
				err := auditFile(t.Context(), filepath.Join(left.Dir, "shop.db"), l, messages)

				at2 := first + r.IntN(left.Len()-first+1) // while the shop recovers
				again := left.Lose(t, r, at2)
				l, _ = newLedger(again, recovery.before(at2))
				err = errors.Join(err, auditFile(t.Context(), filepath.Join(again.Dir, "shop.db"), l, messages))
				left.Close()
				again.Close()
				if err != nil {
					violations++
				}
				if err != nil && c.durable {
					t.Errorf("power lost after %d of %d operations, seed %d: %v", at, operations, seed, err)
				}
			}
			t.Logf("journal_mode=%s synchronous=%s: %d operations, %d double losses of power, %d broke a promise",
				c.journal, c.synchronous, operations, losses, violations)
			if !c.durable && violations == 0 {
				t.Error("no loss of power took a commit: the test proves nothing")
			}
		})
	}
}

// moments are what a shop had promised when its disk had done a number of operations.
type moments []struct {
	operations int
	promises   promises
}

// before returns the promises that were made before the disk had done more operations than these.
func (m *moments) before(operations int) (p promises) {
	for _, at := range *m {
		if at.operations <= operations {
			p = at.promises
		}
	}
	return p
}

// newLedger returns a ledger that begins with promises, and the moments of all that it gets.
func newLedger(disk *powerloss.Disk, p promises) (*ledger, *moments) {
	p.accepted, p.ordered, p.sent = slices.Clip(p.accepted), slices.Clip(p.ordered), slices.Clip(p.sent) // others go on from p too
	m := &moments{{0, p}}
	return &ledger{promises: p, note: func(p promises) { *m = append(*m, moments{{disk.Len(), p}}...) }}, m
}

// run runs a shop on a disk.
func run(t *testing.T, disk *powerloss.Disk, journal, synchronous string) (made *moments, messages []string) {
	db, err := sqlite.Open(filepath.Join(disk.Dir, "shop.db"))
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	l, made := newLedger(disk, promises{})
	s, err := openShop(t.Context(), onSQLite(db), l)
	if err != nil {
		t.Fatal(err)
	}
	if journal != "WAL" || synchronous != "FULL" { // what Open does; Migrate would refuse some of the others
		db.SetMaxOpenConns(1)
		if _, err := db.Exec("PRAGMA journal_mode=" + journal + "; PRAGMA synchronous=" + synchronous); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := db.Exec("PRAGMA wal_autocheckpoint=50"); err != nil {
		t.Fatal(err)
	}
	messages = named(60)
	if failures, err := s.trade(t.Context(), messages); err != nil || failures > 0 {
		t.Fatalf("%d failures, %v", failures, err)
	}
	return made, messages
}

// TestFailedOperations runs a shop again and again, and each time lets another operation on its files
// fail. The shop repeats what has failed. Then the power is lost too.
func TestFailedOperations(t *testing.T) {
	stride := 40
	if long {
		stride = 1
	}
	for _, fault := range powerloss.Faults {
		t.Run(fault.Name, func(t *testing.T) {
			steps := make(map[string]int)
			runs := 0
			for n := 1; ; n += stride {
				disk := powerloss.New(t)
				disk.Fail(fault, n)
				step, messages, l, err := runOnFailingDisk(t, disk)
				if step == "" {
					disk.Close()
					break
				}
				steps[step]++
				runs++
				disk.Fail(powerloss.Fault{}, 0) // no further operation
				if err != nil {
					t.Errorf("operation %d failed during %s, and then: %v", n, step, err)
				}
				left := disk.Lose(t, rand.New(rand.NewPCG(uint64(n), 1)), disk.Len())
				for after, d := range map[string]*powerloss.Disk{", and then the power": left, "": disk} {
					l, _ := newLedger(d, l.promises)
					if err := auditFile(t.Context(), filepath.Join(d.Dir, "shop.db"), l, messages); err != nil {
						t.Errorf("operation %d failed during %s%s: %v", n, step, after, err)
					}
					d.Close()
				}
			}
			t.Logf("%s: %d runs, by the step that failed: %v", fault.Name, runs, steps)
		})
	}
}

// runOnFailingDisk runs a shop from its beginning to its end. It returns the step in which the disk's fault
// struck, "" for none, and the error of a step that a repetition does not help.
func runOnFailingDisk(t *testing.T, disk *powerloss.Disk) (failed string, messages []string, l *ledger, err error) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var db *sql.DB
	var s *shop[*sql.Tx]
	l = new(ledger)
	messages = named(3)
	for _, step := range []struct {
		name string
		run  func() error
	}{
		{"open", func() (err error) { db, err = sqlite.Open(filepath.Join(disk.Dir, "shop.db")); return err }},
		{"migrate", func() (err error) { s, err = openShop(ctx, onSQLite(db), l); return err }},
		{"accept", func() error {
			for _, key := range messages {
				if _, err := s.accept(ctx, key); err != nil {
					return err
				}
			}
			return s.order(ctx, "order")
		}},
		{"claim and complete", func() error { _, err := s.trade(ctx, nil); return err }},
		{"purge", func() error {
			q, err := s.db.Queue(ctx, "shop", false)
			if err == nil {
				_, err = s.db.Purge(ctx, q.ID, 0, 100)
			}
			return err
		}},
		{"close", func() error { return db.Close() }},
	} {
		for range 20 {
			if err = step.run(); err == nil {
				break
			}
		}
		if failed == "" && disk.Failed() {
			failed = step.name
		}
		if err != nil {
			if db != nil {
				_ = db.Close()
			}
			return failed, messages, l, fmt.Errorf("%s: %w", step.name, err)
		}
	}
	return failed, messages, l, nil
}

// TestFailuresUnderLoad lets operations fail at random while a shop is busy, and then takes the power.
func TestFailuresUnderLoad(t *testing.T) {
	runs := 3
	if long {
		runs = 100
	}
	faults, failures := 0, int64(0)
	for seed := range uint64(runs) {
		r := rand.New(rand.NewPCG(seed, 1))
		disk := powerloss.New(t)
		db, err := sqlite.Open(filepath.Join(disk.Dir, "shop.db"))
		if err != nil {
			t.Fatal(err)
		}
		l := new(ledger)
		s, err := openShop(t.Context(), onSQLite(db), l)
		if err != nil {
			t.Fatal(err)
		}
		l.note = func(promises) {
			if disk.Failed() { // the last fault is over
				disk.Fail(powerloss.Faults[r.IntN(3)], 1+r.IntN(50))
				faults++
			}
		}
		messages := named(60)
		failed, err := s.trade(t.Context(), messages)
		if err = errors.Join(err, db.Close()); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
		failures += failed
		left := disk.Lose(t, r, disk.Len())
		l, _ = newLedger(left, l.promises)
		if err := auditFile(t.Context(), filepath.Join(left.Dir, "shop.db"), l, messages); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
		left.Close()
		disk.Close()
	}
	t.Logf("%d runs with %d faults of the disk, each followed by a loss of power: %d calls failed and were repeated", runs, faults, failures)
}
