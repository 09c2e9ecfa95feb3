package pgserver

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// initialised is what initdb leaves in a server's folder, and what it was given.
var initialised = []string{"data", passwordFile}

// fromTemplate fills the server's folder from Options.Template. It returns false if that does not exist yet.
func (s *Server) fromTemplate() (bool, error) {
	password, err := os.ReadFile(filepath.Join(s.options.Template, passwordFile))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	s.password = string(password)
	return true, copyCluster(s.dir, s.options.Template, s.owner)
}

// keepTemplate makes Options.Template of a server that has never run, unless another process has just done so.
func (s *Server) keepTemplate() error {
	partial, err := os.MkdirTemp(filepath.Dir(s.options.Template), "partial-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(partial)
	if err := copyCluster(partial, s.dir, nil); err != nil {
		return err
	}
	if err := os.Rename(partial, s.options.Template); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// copyCluster copies what is initialised, so that only owner can read it.
func copyCluster(to, from string, owner *account) error {
	source := os.DirFS(from)
	copyOne := func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		target := filepath.Join(to, name)
		if entry.IsDir() {
			err = os.Mkdir(target, 0o700)
		} else if content, failed := fs.ReadFile(source, name); failed != nil {
			err = failed
		} else {
			err = os.WriteFile(target, content, 0o600)
		}
		if err != nil || owner == nil {
			return err
		}
		return os.Chown(target, int(owner.uid), int(owner.gid))
	}
	for _, name := range initialised {
		if err := fs.WalkDir(source, name, copyOne); err != nil {
			return err
		}
	}
	return nil
}
