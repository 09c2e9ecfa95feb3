package sqlite

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/msgpath/msgpath/archive/sqlite/internal/segments"
)

// An archive consists of several files, which cannot be replaced atomically. So a restore moves the former
// files into the folder FILE.restoring, and Open refuses the archive while that folder exists. Renaming the
// folder to FILE.replaced-N commits the restore.

func restoringDir(file string) string { return file + ".restoring" }

// checkNotRestoring refuses an archive whose files a restore has begun to move.
func checkNotRestoring(file string) error {
	if !exists(restoringDir(file)) {
		return nil
	}
	return fmt.Errorf("a restore of %s has not finished: if it was interrupted, run relaynode restore again; files of the former archive are in %s",
		file, restoringDir(file))
}

func exists(name string) bool {
	_, err := os.Lstat(name)
	return err == nil
}

// move is one rename.
type move struct{ from, to string }

// swap replaces the archive with the backup's copy in r.stagedFile, and returns the folder with the former
// files. After an error it moves everything back.
func (r *restoration) swap() (replaced string, err error) {
	dir := filepath.Dir(r.file)
	aside := restoringDir(r.file)
	wasInterrupted := exists(aside)
	if err := os.MkdirAll(aside, 0o755); err != nil {
		return "", err
	}
	var done []move
	defer func() {
		if err == nil {
			return
		}
		if undo(done, r.rename) == nil && !wasInterrupted {
			_ = os.Remove(aside) // if the folder stays, checkNotRestoring reports it below
		}
		err = errors.Join(err, checkNotRestoring(r.file))
	}()
	movesOut, err := r.planMovesAside()
	if err != nil {
		return "", err
	}
	movesIn := []move{{PayloadDir(r.stagedFile), PayloadDir(r.file)}, {r.stagedFile, r.file}}
	for n := 1; replaced == "" || exists(replaced); n++ {
		replaced = fmt.Sprintf("%s.replaced-%d", r.file, n)
	}
	if err := segments.SyncFile(dir); err != nil {
		return "", err
	}
	for _, m := range slices.Concat(movesOut, movesIn, []move{{aside, replaced}}) {
		if err := r.rename(m.from, m.to); err != nil {
			return "", err
		}
		done = append(done, m)
		if err := m.sync(); err != nil {
			return "", err
		}
	}
	if os.Remove(replaced) == nil { // succeeds only if the folder is empty
		return "", nil
	}
	return replaced, nil
}

// sync makes a move durable, so that a loss of power keeps the order of the moves.
func (m move) sync() error {
	return errors.Join(segments.SyncFile(filepath.Dir(m.to)), segments.SyncFile(filepath.Dir(m.from)))
}

// planMovesAside returns the moves that take the files of the archive into FILE.restoring. If an interrupted
// restore has left files of the same names there, the moves go to a new subfolder.
func (r *restoration) planMovesAside() (moves []move, err error) {
	present := slices.DeleteFunc([]string{PayloadDir(r.file), r.file, r.file + "-wal", r.file + "-shm", r.file + "-journal"},
		func(name string) bool { return !exists(name) })
	to := restoringDir(r.file)
	if slices.ContainsFunc(present, func(name string) bool { return exists(filepath.Join(to, filepath.Base(name))) }) {
		if to, err = os.MkdirTemp(to, "interrupted-"); err != nil {
			return nil, err
		}
	}
	for _, name := range present {
		moves = append(moves, move{name, filepath.Join(to, filepath.Base(name))})
	}
	return moves, nil
}

// undo reverses moves, the last one first.
func undo(moves []move, rename func(from, to string) error) error {
	for _, m := range slices.Backward(moves) {
		if err := rename(m.to, m.from); err != nil {
			return err
		}
		if err := m.sync(); err != nil {
			return err
		}
	}
	return nil
}
