package gotree

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"go/build"
	"path/filepath"
	"slices"
	"strings"
)

// A listEntry is one entry of go list -test -deps: a package, a "variant" (the package as compiled for the test of
// ForTest), or the generated main package of a test.
type listEntry struct {
	Package
	ForTest        string
	DepOnly        bool
	DefaultGODEBUG string
}

const listedFields = "ImportPath,Name,Dir,Standard,Module,Error,Imports,ForTest,DepOnly,DefaultGODEBUG," +
	"GoFiles,CgoFiles,CFiles,CXXFiles,MFiles,HFiles,FFiles,SFiles,SwigFiles,SwigCXXFiles,SysoFiles,EmbedFiles," +
	"TestGoFiles,XTestGoFiles,TestEmbedFiles,XTestEmbedFiles,TestImports,XTestImports"

// listPackages runs go list and fills t.Modules, t.Packages and t.Checked.
func (t *Tree) listPackages(ctx context.Context) error {
	modules, err := t.goOutput(ctx, []string{"list"}, "-m", "-f={{.Dir}}")
	if err != nil {
		return err
	}
	t.Modules = strings.Split(strings.TrimSpace(string(modules)), "\n")
	// With -buildvcs, the go command runs git status, which rewrites the user's index.
	flags := []string{"-e", "-test", "-deps", "-buildvcs=false", "-json=" + listedFields, "--"}
	out, err := t.goOutput(ctx, []string{"list"}, append(flags, t.expandedPatterns()...)...)
	if err != nil {
		return err
	}
	var entries []*listEntry
	for listing := json.NewDecoder(bytes.NewReader(out)); listing.More(); {
		entry := new(listEntry)
		if err := listing.Decode(entry); err != nil {
			return fmt.Errorf("read the output of go list: %w", err)
		}
		entries = append(entries, entry)
	}
	t.addPackages(entries)
	return nil
}

// addPackages fills t.Packages and t.Checked from entries, keeping one package for each import path.
func (t *Tree) addPackages(entries []*listEntry) {
	t.Packages, t.Checked = make(map[string]*Package), nil
	var variants, mains []*listEntry
	for _, entry := range entries {
		entry.ImportPath = withoutVariant(entry.ImportPath)
		for _, imports := range [][]string{entry.Imports, entry.TestImports, entry.XTestImports} {
			for i, path := range imports {
				imports[i] = withoutVariant(path)
			}
		}
		tested := t.Packages[strings.TrimSuffix(entry.ImportPath, ".test")]
		switch {
		case entry.ForTest != "":
			variants = append(variants, entry)
		case tested != nil && entry.Name == "main" && tested.Dir == entry.Dir:
			mains = append(mains, entry)
		default:
			t.Packages[entry.ImportPath] = &entry.Package
			if !entry.DepOnly {
				t.Checked = append(t.Checked, &entry.Package)
			}
		}
	}
	for _, entry := range mains {
		t.Packages[strings.TrimSuffix(entry.ImportPath, ".test")].TestGODEBUG = entry.DefaultGODEBUG
	}
	// Some packages are listed only as variants. That happens to y if y imports x and only the tests of x import y.
	for _, entry := range variants {
		if t.Packages[entry.ImportPath] == nil && entry.ImportPath != entry.ForTest+"_test" {
			t.Packages[entry.ImportPath] = &entry.Package
		}
	}
	slices.SortFunc(t.Checked, func(a, b *Package) int { return cmp.Compare(a.ImportPath, b.ImportPath) })
}

// withoutVariant returns x for "x [y.test]", which is x compiled for the test of y.
func withoutVariant(path string) string {
	path, _, _ = strings.Cut(path, " [")
	return path
}

// checkPatternsMatch returns an error for each of t.Patterns that names no package, joined into one.
func (t *Tree) checkPatternsMatch() (err error) {
	for _, p := range t.Checked {
		if p.Error != nil && len(p.SourceFiles())+len(p.TestFiles()) == 0 {
			err = errors.Join(err, errors.New(p.Error.Err))
		}
	}
	return err
}

// localPath returns pattern as an absolute path, and whether pattern names directories rather than import paths.
// It resolves the symbolic links in an absolute pattern if that path exists. It joins a relative pattern to t.Dir,
// whose links are already resolved.
func (t *Tree) localPath(pattern string) (path string, isLocal bool) {
	if !filepath.IsAbs(pattern) {
		return filepath.Join(t.Dir, pattern), build.IsLocalImport(filepath.ToSlash(pattern))
	}
	if resolved, err := filepath.EvalSymlinks(pattern); err == nil {
		return resolved, true
	}
	return pattern, true
}

// wildcardRoot returns the absolute directory for a pattern such as ./dir/..., and "" for any other pattern.
func (t *Tree) wildcardRoot(pattern string) string {
	dir, isWildcard := strings.CutSuffix(filepath.ToSlash(pattern), "/...")
	if root, isLocal := t.localPath(dir); isWildcard && isLocal && !strings.Contains(dir, "...") {
		return root
	}
	return ""
}

// expandedPatterns returns t.Patterns as go list needs them. For the go command, ./... does not match a directory with
// its own go.mod, even if that module is in the workspace. So each module below a wildcard gets a pattern of its own.
func (t *Tree) expandedPatterns() (patterns []string) {
	for _, pattern := range t.Patterns {
		root := t.wildcardRoot(pattern)
		if root == "" {
			if filepath.IsAbs(pattern) {
				pattern, _ = t.localPath(pattern)
			}
			patterns = append(patterns, pattern)
			continue
		}
		isInModule := false
		var nestedPatterns []string
		for _, module := range t.Modules {
			if _, inside := Relative(module, root); inside {
				isInModule = true
			} else if _, inside := Relative(root, module); inside {
				nestedPatterns = append(nestedPatterns, filepath.Join(module, "..."))
			}
		}
		if filepath.IsAbs(pattern) {
			pattern = filepath.Join(root, "...")
		}
		if isInModule || len(nestedPatterns) == 0 {
			patterns = append(patterns, pattern)
		}
		patterns = append(patterns, nestedPatterns...)
	}
	return patterns
}
