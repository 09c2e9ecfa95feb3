package gotree

import (
	"context"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/mod/modfile"
)

// vendorList returns where the go command looks for vendor/modules.txt.
func (t *Tree) vendorList() string {
	root := t.Go.Root()
	if t.work != "" {
		root = filepath.Dir(t.work)
	}
	return filepath.Join(root, "vendor", "modules.txt")
}

// vendors reports whether the go command takes dependencies from a vendor directory that is on disk.
func (t *Tree) vendors() bool {
	_, err := os.Stat(t.vendorList())
	return err == nil && !modFlag.MatchString(t.Go["GOFLAGS"])
}

// listWithOtherVendorList lists a base whose vendor/modules.txt differs. The go command reads that file past
// the overlay, so the base cannot be built with -mod=vendor. Instead, each module is replaced by its
// directory in vendor:
//
//	replace example.org/lib => /shop/vendor/example.org/lib
//
// That needs no network and keeps the patches in vendor. Unlike a copy of vendor elsewhere, it also keeps the
// names of the files, so unchanged packages come from the build cache.
func (t *Tree) listWithOtherVendorList(ctx context.Context) error {
	t.env = append(t.env, "GOFLAGS="+t.Go["GOFLAGS"]+" -mod=readonly")
	list, err := t.ReadFile(t.vendorList())
	isOfWorkspace := strings.HasPrefix(string(list), "## workspace")
	if err != nil || isOfWorkspace != (t.work != "") { // the base does not vendor
		return t.list(ctx)
	}
	modules := parseVendorList(string(list))
	if err := t.replaceByVendored(modules); err != nil {
		return err
	}
	if err := t.list(ctx); err != nil {
		return err
	}
	// The modules get back the versions that -mod=vendor reports, so that the sides can be compared.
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

// replaceByVendored fills [Tree.moduleFiles].
func (t *Tree) replaceByVendored(modules map[string]*Module) error {
	texts := make(map[string][]byte)
	var directives strings.Builder
	for path, m := range modules {
		dir := filepath.Join(filepath.Dir(t.vendorList()), filepath.FromSlash(path))
		directives.WriteString("require " + modfile.AutoQuote(path) + " " + m.Version + "\n")
		directives.WriteString("replace " + modfile.AutoQuote(path) + " => " + modfile.AutoQuote(dir) + "\n")
		text := "module " + modfile.AutoQuote(path) + "\n"
		if m.GoVersion != "" {
			text += "go " + m.GoVersion + "\n"
		}
		texts[filepath.Join(dir, "go.mod")] = []byte(text)
	}

	mains := []string{t.Go.Root()}
	if t.work != "" {
		work, err := t.readWorkspace(t.work)
		if err != nil {
			return err
		}
		mains = nil
		for _, use := range work.Use {
			mains = append(mains, moduleDir(t.work, use.Path))
		}
		for _, replace := range work.Replace {
			replace.Syntax.Token = nil
		}
		work.Syntax.Cleanup()
		texts[t.work] = modfile.Format(work.Syntax)
		t.env = append(t.env, "GOWORK="+t.work)
	}
	for _, dir := range mains {
		name := filepath.Join(dir, "go.mod")
		text, err := t.withoutDependencies(name)
		if err != nil {
			return err
		}
		texts[name] = append(text, directives.String()...)
	}

	var err error
	t.moduleFiles, err = t.save(texts)
	return err
}

// withoutDependencies returns the text of a go.mod without the directives that choose other modules.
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
