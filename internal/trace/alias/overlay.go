package alias

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strconv"
)

// An overlay holds the texts that the go command reads in place of files, by their absolute names.
// A file with the text nil does not exist.
type overlay map[string][]byte

// write saves o in a new directory below scratch, and returns the file for the flag -overlay.
func (o overlay) write(scratch string) (string, error) {
	dir, err := os.MkdirTemp(scratch, "overlay-")
	if err != nil {
		return "", err
	}
	replace := make(map[string]string)
	for name, text := range o {
		if text == nil {
			replace[name] = ""
			continue
		}
		replace[name] = filepath.Join(dir, strconv.Itoa(len(replace))+".go")
		if err := os.WriteFile(replace[name], text, 0o600); err != nil {
			return "", err
		}
	}
	index, err := json.Marshal(struct{ Replace map[string]string }{replace})
	if err != nil {
		return "", err
	}
	file := filepath.Join(dir, "overlay.json")
	return file, os.WriteFile(file, index, 0o600)
}
