package stored

import (
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/msgpath/msgpath/internal/testutil/powerloss"
)

// These environment variables tell a child process which archive to open, and at which step to kill itself.
const childArchiveEnv, childStepEnv = "MSGPATH_VICTIM_ARCHIVE", "MSGPATH_VICTIM_STEP"

// killingContext kills the process at the n-th call of Done or Err. A migration checks its context for every SQLite row
// and every PostgreSQL statement.
type killingContext struct {
	context.Context
	steps atomic.Int64
	n     int64
}

func (k *killingContext) Done() <-chan struct{} { k.step(); return nil }
func (k *killingContext) Err() error            { k.step(); return nil }

func (k *killingContext) step() {
	if k.steps.Add(1) == k.n {
		self, _ := os.FindProcess(os.Getpid())
		panic(self.Kill())
	}
}

func openUntilKilled(name string) {
	slog.SetDefault(slog.New(slog.NewTextHandler(os.Stdout, nil)))
	n, err := strconv.ParseInt(os.Getenv(childStepEnv), 10, 64)
	if err == nil {
		err = database(name).openAndClose(&killingContext{Context: context.Background(), n: n}, false)
	}
	if err != nil {
		panic(err)
	}
}

func TestKilledMigration(t *testing.T) {
	stride := 13
	if slow {
		stride = 1
	}
	eachDatabase(t, oldArchives, func(t *testing.T, fixture string, d database) {
		version := "SELECT max(version_id) FROM " + d.versionTable()
		oldVersion, oldDump := d.query(t, version), d.dump(t)
		kills, interrupted := 0, 0
		for step := stride; ; step += stride {
			cmd := exec.CommandContext(t.Context(), os.Args[0])
			cmd.Env = append(os.Environ(), childArchiveEnv+"="+string(d), fmt.Sprint(childStepEnv, "=", step))
			out, err := cmd.CombinedOutput()
			if err == nil {
				break
			}
			if cmd.ProcessState == nil || cmd.ProcessState.Exited() {
				t.Fatalf("step %d: %v\n%s", step, err, out)
			}
			kills++
			if d.query(t, version) != oldVersion {
				must(t, checkAnswers(t.Context(), fixture, d))
				d = copyFixture(t, fixture)
			} else if d.dump(t) != oldDump {
				t.Fatalf("killed at step %d: the migration was not rolled back", step)
			} else if strings.Contains(string(out), "migrating archive") {
				interrupted++
			}
		}
		must(t, checkAnswers(t.Context(), fixture, d))
		t.Logf("%d kills, %d inside the migration's transaction", kills, interrupted)
		if interrupted == 0 {
			t.Error("no kill interrupted the migration")
		}
	})
}

func archiveOn(disk *powerloss.Disk) database { return database(filepath.Join(disk.Dir, "copy.db")) }

// diskWithOldArchive returns a disk on which the SQLite 4 fixture is durable.
func diskWithOldArchive(t *testing.T) *powerloss.Disk {
	t.Helper()
	disk := powerloss.New(t)
	must(t, os.CopyFS(disk.Dir, os.DirFS(filepath.Dir(string(copyFixture(t, sqlite4))))))
	must(t, filepath.WalkDir(disk.Dir, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == disk.Dir {
			return err
		}
		if entry.IsDir() {
			must(t, powerloss.File(powerloss.Mkdir, name, 0, nil))
		} else {
			must(t, powerloss.File(powerloss.Create, name, 0, nil))
			must(t, powerloss.File(powerloss.Write, name, 0, readFile(t, name)))
			must(t, powerloss.File(powerloss.Sync, name, 0, nil))
		}
		return powerloss.File(powerloss.Sync, filepath.Dir(name), 0, nil)
	}))
	return disk
}

func TestPowerFailureDuringMigration(t *testing.T) {
	repeats := 1
	if slow {
		repeats = 10
	}
	disk := diskWithOldArchive(t)
	random := rand.New(rand.NewPCG(1, 1))
	first := disk.Len()
	must(t, archiveOn(disk).openAndClose(t.Context(), false))
	migrated := make(map[bool]int)
	for operations := first; operations <= disk.Len(); operations++ {
		for range repeats {
			crashed := disk.Lose(t, random, operations)
			migrated[archiveOn(crashed).openAndClose(t.Context(), true) == nil]++
			if err := checkAnswers(t.Context(), sqlite4, archiveOn(crashed)); err != nil {
				t.Fatalf("power failure after %d operations: %v", operations-first, err)
			}
			crashed.Close()
		}
	}
	t.Logf("%d rolled back, %d committed", migrated[false], migrated[true])
	if len(migrated) != 2 {
		t.Error("want power failures both before and after the commit")
	}
}

// An I/O error must not be mistaken for a corrupt row.
func TestDiskErrorDuringMigration(t *testing.T) {
	stride := 7
	if slow {
		stride = 1
	}
	for _, fault := range powerloss.Faults {
		for n := 1; ; n += stride {
			disk := diskWithOldArchive(t)
			disk.Fail(fault, n)
			err := archiveOn(disk).openAndClose(t.Context(), false)
			if !disk.Failed() {
				if n == 1 || err != nil {
					t.Fatalf("%s at operation %d was not injected: %v", fault.Name, n, err)
				}
				break
			}
			disk.Fail(fault, math.MaxInt32) // the disk works again
			if err := checkAnswers(t.Context(), sqlite4, archiveOn(disk)); err != nil {
				t.Fatalf("after %s at operation %d: %v", fault.Name, n, err)
			}
			disk.Close()
		}
	}
}

// SQLite gives the same error for a failed read as for a malformed row, which the migration drops.
func TestFailedReadsRollBackMigration(t *testing.T) {
	const versionSQL = "SELECT max(version_id) FROM goose_db_version"
	rolledBack := 0
	for _, count := range []int{1, 3} {
		for n := 1; ; n++ {
			disk := diskWithOldArchive(t)
			d := archiveOn(disk)
			before := d.dump(t)
			disk.Fail(powerloss.FailedReads(count), n)
			err := d.openAndClose(t.Context(), false)
			if !disk.Failed() {
				must(t, err)
				break
			}
			disk.Fail(powerloss.Fault{}, 0) // the disk works again
			if err != nil && strings.Contains(err.Error(), "migrate from version 4") && d.query(t, versionSQL) == "4\n" {
				rolledBack++
				if d.dump(t) != before {
					t.Fatalf("%d failed reads from number %d have changed the tables: %v", count, n, err)
				}
			}
			if err := checkAnswers(t.Context(), sqlite4, d); err != nil {
				t.Fatalf("after %d failed reads from number %d: %v", count, n, err)
			}
			disk.Close()
		}
	}
	if rolledBack == 0 {
		t.Error("no read has failed inside the migration")
	}
}
