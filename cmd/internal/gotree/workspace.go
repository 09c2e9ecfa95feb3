package gotree

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/mod/modfile"
)

// useWorkspace makes the go command use t's version of the given go.work file, or no workspace if file is "".
//
// The go command gets a copy in a temporary directory, because it writes go.work.sum beside go.work. The copy leaves
// out the modules that t lacks: an uncommitted go.work applies to the base too, and may use a module the change added.
func (t *Tree) useWorkspace(file string) error {
	t.workFile = file
	switch {
	case file == "":
		t.env = append(t.env, "GOWORK=off")
		return nil
	case t.usesVendorDir(): // no copy: the vendor directory must be beside go.work, and agree with it
		t.env = append(t.env, "GOWORK="+file)
		return nil
	}
	work, err := t.readWorkspace(file)
	if err != nil {
		return err
	}
	for _, replace := range work.Replace {
		if replace.New.Version == "" {
			setLastToken(replace.Syntax, moduleDir(file, replace.New.Path))
		}
	}
	for _, use := range work.Use {
		dir := moduleDir(file, use.Path)
		setLastToken(use.Syntax, dir)
		if replacement, replaced := t.Overlay[filepath.Join(dir, "go.mod")]; replaced && replacement == "" {
			use.Syntax.Token = nil // Cleanup removes a line without tokens
		}
	}
	work.Syntax.Cleanup()
	sums, err := t.ReadFile(file + ".sum")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	dir, err := os.MkdirTemp(t.Scratch, "workspace-")
	if err != nil {
		return err
	}
	copied := filepath.Join(dir, "go.work")
	t.env = append(t.env, "GOWORK="+copied)
	return errors.Join(os.WriteFile(copied, modfile.Format(work.Syntax), 0o600), os.WriteFile(copied+".sum", sums, 0o600))
}

func (t *Tree) readWorkspace(file string) (*modfile.WorkFile, error) {
	text, err := t.ReadFile(file)
	if err != nil {
		return nil, err
	}
	return modfile.ParseWork(file, text, nil)
}

// moduleDir returns the directory that path names, where path is written in the go.mod or go.work called file.
func moduleDir(file, path string) string {
	if filepath.IsAbs(path) {
		return filepath.Clean(path)
	}
	return filepath.Join(filepath.Dir(file), path)
}

func setLastToken(line *modfile.Line, text string) {
	line.Token[len(line.Token)-1] = modfile.AutoQuote(text)
}
