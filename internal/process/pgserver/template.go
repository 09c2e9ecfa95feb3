package pgserver

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// templateEntries are the names in a server's folder that are copied to and from Options.Template.
var templateEntries = []string{"data", passwordFile}

// copyFromTemplate fills the server's folder from Options.Template. It returns false if there is no template yet.
func (s *Server) copyFromTemplate() (bool, error) {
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

// saveTemplate creates Options.Template from the folder of s, which must never have run. It is not an error if another
// process has just created the template.
func (s *Server) saveTemplate() error {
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

// copyCluster copies templateEntries between two folders. The copies belong to owner, or to the current user if owner
// is nil, and other users cannot read them.
func copyCluster(to, from string, owner *account) error {
	source := os.DirFS(from)
	copyOne := func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		target := filepath.Join(to, name)
		if entry.IsDir() {
			err = os.Mkdir(target, 0o700)
		} else if content, readErr := fs.ReadFile(source, name); readErr != nil {
			err = readErr
		} else {
			err = os.WriteFile(target, content, 0o600)
		}
		if err != nil || owner == nil {
			return err
		}
		return os.Chown(target, int(owner.uid), int(owner.gid))
	}
	for _, name := range templateEntries {
		if err := fs.WalkDir(source, name, copyOne); err != nil {
			return err
		}
	}
	return nil
}
