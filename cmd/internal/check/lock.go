package check

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"reflect"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/internal/textfile"
	"github.com/msgpath/msgpath/verdict"
)

// lockFile is the name of the lock, which is beside go.mod.
const lockFile = "msgpath.lock"

// A lock is the content of a lock file. It is empty if there is no file.
type lock struct {
	verdict.Record
	marks []string // lines that begin with markHead
}

// markHead begins a comment that names a benchmark whose rise an update accepted, and the base. It
// shows the rise to a reviewer of a new lock. It also records a rise to counts that a stale lock
// happens to have already, which would change no row.
const markHead = "# accepted: "

func markOf(run verdict.Run) string {
	return fmt.Sprintf("%s%s %s rose since ", markHead, run.Package, fullName(run))
}

func readLock(name string) (lock, error) {
	text, err := textfile.Read(name)
	if errors.Is(err, fs.ErrNotExist) {
		return lock{}, nil
	} else if err != nil {
		return lock{}, err
	}
	l, err := parseLock(text)
	if err != nil {
		return lock{}, fmt.Errorf("%s: %w", name, err)
	}
	return l, nil
}

func parseLock(text []byte) (l lock, err error) {
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, markHead) {
			l.marks = append(l.marks, strings.TrimSpace(line))
		}
	}
	l.Record, err = verdict.Read(text)
	return l, err
}

// isOfTraces reports whether the rows of benchmarks can be in the lock. Those of counters cannot
// stand beside them.
func (l lock) isOfTraces() bool { return len(l.Runs) == 0 || l.HasUnits() }

// recordedSince returns the series that were written into the lock since it was old.
func (l lock) recordedSince(old lock) verdict.Record {
	was, is := evidence.Match(old.Record, l.Record).Before, l.Index()
	return only(l.Record, func(run verdict.Run) bool {
		isNewMark := func(mark string) bool {
			return strings.HasPrefix(mark, markOf(run)) && !slices.Contains(old.marks, mark)
		}
		return !was.Has(run.Series) || !reflect.DeepEqual(was.Of(run.Series).Facts, is.Of(run.Series).Facts) || slices.ContainsFunc(l.marks, isNewMark)
	})
}

// updated returns the text of the lock with the measured series in place of its own, and with a
// mark for those that rose since base.
func (l lock) updated(measured verdict.Record, rose map[verdict.Series]bool, base string) ([]byte, error) {
	marks, replaced := slices.Clone(l.marks), make(map[verdict.Series]bool)
	for _, run := range measured.Runs {
		short, full := run.Names()
		replaced[short], replaced[full] = true, true // a row without a package has only the short name
		marks = slices.DeleteFunc(marks, func(mark string) bool { return strings.HasPrefix(mark, markOf(run)) })
		if rose[run.Series] {
			marks = append(marks, markOf(run)+base)
		}
	}
	others := only(l.Record, func(run verdict.Run) bool {
		_, full := run.Names()
		return !replaced[full]
	})
	if len(others.Runs) > 0 {
		if changes := evidence.TraceChanges(others.Settings, measured.Settings); len(changes) > 0 {
			return nil, fmt.Errorf("its other rows have other settings (%s): update all benchmarks, or delete the file", changes[0])
		}
		var err error
		if measured, err = joinLocks(others, measured); err != nil {
			return nil, err
		}
	}
	var text bytes.Buffer
	err := verdict.WriteLock(&text, measured)
	for _, mark := range slices.Sorted(slices.Values(marks)) {
		text.WriteString(mark + "\n")
	}
	return text.Bytes(), err
}

// joinLocks reads two records as the files of one side, which keeps apart the benchmarks of one
// name in different packages.
func joinLocks(others, measured verdict.Record) (verdict.Record, error) {
	parts := map[string]verdict.Record{"others": others, "measured": measured}
	return verdict.ReadFilesFunc(func(name string) ([]byte, error) {
		var text bytes.Buffer
		err := verdict.WriteLock(&text, parts[name])
		return text.Bytes(), err
	}, "others", "measured")
}
