package check

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/mod/modfile"
)

// A relocation keeps the directories in go.mod and go.work right for a copy of the repository.
// Without it a relative path out of the repository would lead nowhere, and an absolute path into
// it would make the base use the changed code.
type relocation struct {
	from, to string // roots of the working tree and of the copy; both "" for the working tree itself
	goEnv    goEnvironment
	shared   []string // modules that the copy lacks, so that both sides use the same files
}

// copyOf returns where a file of the working tree is in the copy, or "" if it is not there.
func (r *relocation) copyOf(name string) string {
	if rest, inside := relative(r.from, name); inside && r.owns(filepath.Dir(filepath.Join(r.to, rest))) && exists(filepath.Join(r.to, rest)) {
		return filepath.Join(r.to, rest)
	}
	return ""
}

// owns reports whether a directory exists in the copy, and no symbolic link leads out to it.
func (r *relocation) owns(dir string) bool {
	resolved, err := filepath.EvalSymlinks(dir)
	_, inside := relative(r.to, resolved)
	return err == nil && inside
}

// module returns the directory to use for a path that is written in a file.
func (r *relocation) module(file, path string) string {
	if rest, inside := relative(r.to, file); inside {
		file = filepath.Join(r.from, rest)
	}
	if !filepath.IsAbs(path) {
		path = filepath.Join(filepath.Dir(file), path)
	}
	resolved, _ := filepath.EvalSymlinks(path) // fails if the change has removed the module
	for _, dir := range []string{path, resolved} {
		if copied := r.copyOf(filepath.Join(dir, "go.mod")); copied != "" {
			return filepath.Dir(copied)
		}
	}
	if resolved != "" && !slices.Contains(r.shared, resolved) {
		r.shared = append(r.shared, resolved)
	}
	return path
}

// replacements redirects the replace directives of a file that name directories.
func (r *relocation) replacements(file string, all []*modfile.Replace) {
	for _, replace := range all {
		if replace.New.Version == "" {
			tokens := replace.Syntax.Token
			tokens[len(tokens)-1] = modfile.AutoQuote(r.module(file, replace.New.Path))
		}
	}
}

// goMod redirects the copy's go.mod in dir.
func (r *relocation) goMod(dir string) error {
	file := filepath.Join(dir, "go.mod")
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	mod, err := modfile.Parse(file, text, nil)
	if err != nil || len(mod.Replace) == 0 {
		return err
	}
	r.replacements(file, mod.Replace)
	return overwrite(file, modfile.Format(mod.Syntax))
}

// goWork writes a redirected go.work into the directory scratch, and returns its name. The go
// command maintains go.work.sum beside it, so this also keeps that out of the working tree.
func (r *relocation) goWork(file, scratch string) (string, error) {
	if _, inside := relative(r.to, file); (inside || r.to == "") && r.goEnv.vendors(filepath.Dir(file)) {
		return file, nil // vendor/modules.txt must agree with it
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return "", err
	}
	work, err := modfile.ParseWork(file, text, nil)
	if err != nil {
		return "", err
	}
	r.replacements(file, work.Replace)
	for _, use := range work.Use {
		dir := r.module(file, use.Path)
		use.Syntax.Token[len(use.Syntax.Token)-1] = modfile.AutoQuote(dir)
		if r.owns(dir) {
			if err := r.goMod(dir); err != nil {
				return "", err
			}
		}
	}
	sums, err := os.ReadFile(file + ".sum")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	file = filepath.Join(scratch, "go.work")
	return file, errors.Join(os.WriteFile(file, modfile.Format(work.Syntax), 0o600), os.WriteFile(file+".sum", sums, 0o600))
}

// overwrite replaces a file of the copy. It may be a symbolic link into the working tree, which
// must not be written through.
func overwrite(file string, text []byte) error {
	if err := os.Remove(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.WriteFile(file, text, 0o600)
}
