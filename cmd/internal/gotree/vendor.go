package gotree

import (
	"context"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/mod/modfile"
)

// vendorListPath returns where the go command looks for vendor/modules.txt.
func (t *Tree) vendorListPath() string {
	root := t.Go.Root()
	if t.workFile != "" {
		root = filepath.Dir(t.workFile)
	}
	return filepath.Join(root, "vendor", "modules.txt")
}

// usesVendorDir reports whether the go command takes dependencies from a vendor directory that is on disk.
func (t *Tree) usesVendorDir() bool {
	_, err := os.Stat(t.vendorListPath())
	return err == nil && !nonVendorModFlag.MatchString(t.Go["GOFLAGS"])
}

// listWithChangedVendorList lists the packages of a base (a tree without the change) whose vendor/modules.txt differs
// from the file on disk. The go command ignores the overlay for that file, so the base cannot be built with
// -mod=vendor. Instead, each module is replaced by its directory in vendor:
//
//	replace example.org/lib => /shop/vendor/example.org/lib
//
// This needs no network, and keeps any edits that the user has made to vendored code. Unlike copying vendor to another
// directory, it also keeps the names of the files, so unchanged packages come from the build cache.
func (t *Tree) listWithChangedVendorList(ctx context.Context) error {
	t.env = append(t.env, "GOFLAGS="+t.Go["GOFLAGS"]+" -mod=readonly")
	list, err := t.ReadFile(t.vendorListPath())
	isWorkspaceList := strings.HasPrefix(string(list), "## workspace")
	if err != nil || isWorkspaceList != (t.workFile != "") { // the base does not use a vendor directory
		return t.listPackages(ctx)
	}
	modules := parseVendorList(string(list))
	if err := t.replaceWithVendorDirs(modules); err != nil {
		return err
	}
	if err := t.listPackages(ctx); err != nil {
		return err
	}
	// Restore the versions that -mod=vendor would report, so that they can be compared with the working tree's.
	for _, p := range t.Packages {
		if p.Module != nil && !p.Module.Main && modules[p.Module.Path] != nil {
			p.Module = modules[p.Module.Path]
		}
	}
	return nil
}

// parseVendorList returns the modules of a vendor/modules.txt that have packages, by their paths:
//
//	# example.org/lib v1.0.0 => example.org/fork v1.0.1
//	## explicit; go 1.24
//	example.org/lib/wire
func parseVendorList(list string) map[string]*Module {
	modules := make(map[string]*Module)
	current := new(Module)
	for line := range strings.Lines(list) {
		switch words := strings.Fields(line); {
		case len(words) >= 3 && words[0] == "#":
			current = &Module{Path: words[1], Version: words[2]}
			if len(words) >= 5 {
				current.Replace = &Module{Path: words[4], Version: strings.Join(words[5:], "")}
			}
		case len(words) > 0 && words[0] == "##":
			if _, rest, found := strings.Cut(line, " go "); found {
				current.GoVersion, _, _ = strings.Cut(strings.TrimSpace(rest), ";")
			}
		case len(words) == 1 && current.Path != "":
			modules[current.Path] = current
		}
	}
	return modules
}

// replaceWithVendorDirs fills t.vendorOverlay with module files that replace each module by its directory in vendor.
func (t *Tree) replaceWithVendorDirs(modules map[string]*Module) error {
	texts := make(map[string][]byte)
	var directives strings.Builder
	for path, m := range modules {
		dir := filepath.Join(filepath.Dir(t.vendorListPath()), filepath.FromSlash(path))
		directives.WriteString("require " + modfile.AutoQuote(path) + " " + m.Version + "\n")
		directives.WriteString("replace " + modfile.AutoQuote(path) + " => " + modfile.AutoQuote(dir) + "\n")
		text := "module " + modfile.AutoQuote(path) + "\n"
		if m.GoVersion != "" {
			text += "go " + m.GoVersion + "\n"
		}
		texts[filepath.Join(dir, "go.mod")] = []byte(text)
	}

	mainModuleDirs := []string{t.Go.Root()}
	if t.workFile != "" {
		work, err := t.readWorkspace(t.workFile)
		if err != nil {
			return err
		}
		mainModuleDirs = nil
		for _, use := range work.Use {
			mainModuleDirs = append(mainModuleDirs, moduleDir(t.workFile, use.Path))
		}
		for _, replace := range work.Replace {
			replace.Syntax.Token = nil // Cleanup removes a line without tokens
		}
		work.Syntax.Cleanup()
		texts[t.workFile] = modfile.Format(work.Syntax)
		t.env = append(t.env, "GOWORK="+t.workFile)
	}
	for _, dir := range mainModuleDirs {
		name := filepath.Join(dir, "go.mod")
		text, err := t.withoutDependencies(name)
		if err != nil {
			return err
		}
		texts[name] = append(text, directives.String()...)
	}

	var err error
	t.vendorOverlay, err = t.saveOverlay(texts)
	return err
}

// withoutDependencies returns the text of a go.mod without its require, replace and exclude directives.
func (t *Tree) withoutDependencies(name string) ([]byte, error) {
	text, err := t.ReadFile(name)
	if err != nil {
		return nil, err
	}
	file, err := modfile.Parse(name, text, nil)
	if err != nil {
		return nil, err
	}
	for _, require := range file.Require {
		require.Syntax.Token = nil
	}
	for _, replace := range file.Replace {
		replace.Syntax.Token = nil
	}
	for _, exclude := range file.Exclude {
		exclude.Syntax.Token = nil
	}
	file.Syntax.Cleanup()
	return modfile.Format(file.Syntax), nil
}
