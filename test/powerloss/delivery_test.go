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

var isLongRun = os.Getenv("MSGPATH_LONG_TESTS") != ""

func onSQLite(db *sql.DB) database[*sql.Tx] {
	return database[*sql.Tx]{
		Database: sqlite.New(db),
		exec: func(ctx context.Context, tx *sql.Tx, query string) error {
			_, err := tx.ExecContext(ctx, query)
			return err
		},
		queryColumn: func(ctx context.Context, query string) (all []string, err error) {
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

func auditFile(ctx context.Context, file string, l *ledger, messages []string) error {
	db, err := sqlite.Open(file)
	if err != nil {
		return err
	}
	err = audit(ctx, onSQLite(db), l, messages)
	damage, checkErr := onSQLite(db).queryColumn(ctx, "PRAGMA integrity_check")
	if !slices.Equal(damage, []string{"ok"}) {
		err = errors.Join(err, fmt.Errorf("damaged: %v", damage))
	}
	return errors.Join(err, checkErr, db.Close())
}

// TestPowerLoss runs a shop (the application in shop_test.go) once. It then audits the files that a power loss at
// random moments would have left, and those left by a second power loss during recovery.
func TestPowerLoss(t *testing.T) {
	for _, c := range []struct {
		journal, synchronous string
		durable              bool // if false, the test must see a commit get lost
		losses               int  // power losses to simulate if isLongRun
	}{
		{"WAL", "FULL", true, 1000},
		{"TRUNCATE", "FULL", true, 100},
		{"PERSIST", "FULL", true, 100},
		{"DELETE", "EXTRA", true, 100},
		{"WAL", "NORMAL", false, 100},
	} {
		losses := c.losses
		if !isLongRun {
			losses = 8
		}
		t.Run(c.journal+" "+c.synchronous, func(t *testing.T) {
			disk := powerloss.New(t)
			promised, messages := runShop(t, disk, c.journal, c.synchronous)
			violations := 0
			operations := disk.Len()
			for seed := range uint64(losses) {
				r := rand.New(rand.NewPCG(seed, 1))
				lossAt := r.IntN(operations + 1)
				afterLoss := disk.Lose(t, r, lossAt)
				recoveryStart := afterLoss.Len()
				l, recovery := newLedger(afterLoss, promised.before(lossAt))
				err := auditFile(t.Context(), filepath.Join(afterLoss.Dir, "shop.db"), l, messages)

				lossAt2 := recoveryStart + r.IntN(afterLoss.Len()-recoveryStart+1) // while the shop recovers
				afterLoss2 := afterLoss.Lose(t, r, lossAt2)
				l, _ = newLedger(afterLoss2, recovery.before(lossAt2))
				err = errors.Join(err, auditFile(t.Context(), filepath.Join(afterLoss2.Dir, "shop.db"), l, messages))
				afterLoss.Close()
				afterLoss2.Close()
				if err != nil {
					violations++
				}
				if err != nil && c.durable {
					t.Errorf("power lost after %d of %d operations, seed %d: %v", lossAt, operations, seed, err)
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

// A history lists what a shop had promised over time. Time is measured in disk operations.
type history []struct {
	operations int
	promises   promises
}

// before returns the promises that had been made when the disk had done at most the given number of operations.
func (h *history) before(operations int) (p promises) {
	for _, at := range *h {
		if at.operations <= operations {
			p = at.promises
		}
	}
	return p
}

// newLedger returns a ledger that starts with p, and a history that records each change of the ledger.
func newLedger(disk *powerloss.Disk, p promises) (*ledger, *history) {
	// Other ledgers append to p's slices too.
	p.accepted, p.ordered, p.sent = slices.Clip(p.accepted), slices.Clip(p.ordered), slices.Clip(p.sent)
	h := &history{{0, p}}
	return &ledger{promises: p, onChange: func(p promises) { *h = append(*h, history{{disk.Len(), p}}...) }}, h
}

// runShop runs a shop on disk, and returns the history of its promises and the keys of its incoming messages.
func runShop(t *testing.T, disk *powerloss.Disk, journal, synchronous string) (promised *history, messages []string) {
	db, err := sqlite.Open(filepath.Join(disk.Dir, "shop.db"))
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	l, promised := newLedger(disk, promises{})
	s, err := openShop(t.Context(), onSQLite(db), l)
	if err != nil {
		t.Fatal(err)
	}
	if journal != "WAL" || synchronous != "FULL" { // Open sets WAL and FULL; Migrate would refuse some other modes
		db.SetMaxOpenConns(1)
		if _, err := db.Exec("PRAGMA journal_mode=" + journal + "; PRAGMA synchronous=" + synchronous); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := db.Exec("PRAGMA wal_autocheckpoint=50"); err != nil {
		t.Fatal(err)
	}
	messages = messageKeys(60)
	if failures, err := s.runWorkload(t.Context(), messages); err != nil || failures > 0 {
		t.Fatalf("%d failures, %v", failures, err)
	}
	return promised, messages
}

// TestFailedOperations runs a shop repeatedly, and makes a different file operation fail each time. The shop retries
// the failed step. Its database is then audited, both with and without a power loss.
func TestFailedOperations(t *testing.T) {
	stride := 40
	if isLongRun {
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
				disk.Fail(powerloss.Fault{}, 0) // no further operation fails
				if err != nil {
					t.Errorf("operation %d failed during %s, and then: %v", n, step, err)
				}
				afterLoss := disk.Lose(t, rand.New(rand.NewPCG(uint64(n), 1)), disk.Len())
				for suffix, d := range map[string]*powerloss.Disk{", and then the power": afterLoss, "": disk} {
					l, _ := newLedger(d, l.promises)
					if err := auditFile(t.Context(), filepath.Join(d.Dir, "shop.db"), l, messages); err != nil {
						t.Errorf("operation %d failed during %s%s: %v", n, step, suffix, err)
					}
					d.Close()
				}
			}
			t.Logf("%s: %d runs, by the step that failed: %v", fault.Name, runs, steps)
		})
	}
}

// runOnFailingDisk runs a shop from open to close, and retries steps that fail. failedStep is the step that hit the
// disk's fault, or "" if none did. err is set if a step fails in all its attempts.
func runOnFailingDisk(t *testing.T, disk *powerloss.Disk) (failedStep string, messages []string, l *ledger, err error) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var db *sql.DB
	var s *shop[*sql.Tx]
	l = new(ledger)
	messages = messageKeys(3)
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
		{"claim and complete", func() error { _, err := s.runWorkload(ctx, nil); return err }},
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
		if failedStep == "" && disk.Failed() {
			failedStep = step.name
		}
		if err != nil {
			if db != nil {
				_ = db.Close()
			}
			return failedStep, messages, l, fmt.Errorf("%s: %w", step.name, err)
		}
	}
	return failedStep, messages, l, nil
}

// TestFailuresUnderLoad fails random file operations while a shop is busy, and then simulates a power loss.
func TestFailuresUnderLoad(t *testing.T) {
	runs := 3
	if isLongRun {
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
		l.onChange = func(promises) {
			if disk.Failed() { // the previous fault has occurred, so schedule another
				disk.Fail(powerloss.Faults[r.IntN(3)], 1+r.IntN(50))
				faults++
			}
		}
		messages := messageKeys(60)
		failed, err := s.runWorkload(t.Context(), messages)
		if err = errors.Join(err, db.Close()); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
		failures += failed
		afterLoss := disk.Lose(t, r, disk.Len())
		l, _ = newLedger(afterLoss, l.promises)
		if err := auditFile(t.Context(), filepath.Join(afterLoss.Dir, "shop.db"), l, messages); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
		afterLoss.Close()
		disk.Close()
	}
	t.Logf("%d runs with %d faults of the disk, each followed by a loss of power: %d calls failed and were repeated", runs, faults, failures)
}
