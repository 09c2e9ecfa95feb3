package textfile

import (
	"errors"
	"os"
	"path/filepath"
)

// IsDevice reports whether name is there and neither a file nor a folder, as /dev/null and
// pipes are.
func IsDevice(name string) bool {
	info, err := os.Stat(name)
	return err == nil && !info.IsDir() && !info.Mode().IsRegular()
}

// Replace writes a file beside name and renames it, so that a reader never sees half
// of it. It makes the folder. A device or a pipe is written to and stays what it is.
func Replace(name string, data []byte) error {
	if IsDevice(name) {
		return os.WriteFile(name, data, 0)
	}
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(name), filepath.Base(name)+".*")
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	err = errors.Join(err, f.Chmod(0o644), f.Close())
	if err == nil {
		err = os.Rename(f.Name(), name)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}
