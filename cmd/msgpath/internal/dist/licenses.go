package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/process/command"
)

// These patterns match the start of a file name or path, as in LICENSE-MIT, NOTICE.txt and LICENSES/MIT.txt.
var (
	licenseNamePattern = regexp.MustCompile(`(?i)^((un)?licen[cs]es?|copying)($|[-_./])`)
	noticeNamePattern  = regexp.MustCompile(`(?i)^(notices?|copyright|patents)($|[-_.])`)
)

// A dependency is a linked module, or Go itself.
type dependency struct {
	root        string   // the dependency's directory
	packageDirs []string // directories of the linked packages, relative to root and with slashes
}

// thirdPartyLicenses returns the licences and notices of everything linked into the released programs for a platform.
func thirdPartyLicenses(goos, goarch string) ([]byte, error) {
	dependencies, err := linkedModules(goos, goarch)
	if err != nil {
		return nil, err
	}
	goroot, err := command.Text(context.Background(), "", nil, "go", "env", "GOROOT")
	if err != nil {
		return nil, err
	}
	dependencies["Go"] = dependency{root: goLicenseDir(goroot)}
	return joinLicenses(dependencies)
}

// linkedModules returns the third-party modules that are linked into the released programs, keyed by "PATH VERSION".
func linkedModules(goos, goarch string) (map[string]dependency, error) {
	const format = "{{with .Module}}{{if not .Main}}{{$.ImportPath}} {{.Path}} {{.Version}} {{.Dir}}{{end}}{{end}}"
	modules := make(map[string]dependency)
	for _, c := range commands {
		listed, err := command.Text(context.Background(), "", buildEnvironment(goos, goarch),
			"go", "list", "-deps", "-f", format, "-tags="+c.tags, "./cmd/"+c.name)
		if err != nil {
			return nil, err
		}
		for line := range strings.Lines(listed) {
			fields := strings.SplitN(strings.TrimSpace(line), " ", 4)
			if len(fields) != 4 {
				return nil, fmt.Errorf("go list names no module directory in %q: build without vendoring", line)
			}
			importPath, modulePath, version, root := fields[0], fields[1], fields[2], fields[3]
			name := modulePath + " " + version
			folder := path.Join(".", strings.TrimPrefix(importPath, modulePath))
			modules[name] = dependency{root, append(modules[name].packageDirs, folder)}
		}
	}
	return modules, nil
}

// goLicenseDir returns a directory with Go's LICENSE and PATENTS. Debian and Homebrew move the licence out of GOROOT,
// each to a different place. The fallback is the standard library's vendored x/crypto, which has the same two files.
func goLicenseDir(goroot string) string {
	if _, err := os.Stat(filepath.Join(goroot, "LICENSE")); err == nil {
		return goroot
	}
	return filepath.Join(goroot, "src/vendor/golang.org/x/crypto")
}

// preamble begins THIRD_PARTY_LICENSES.txt. Some licences ask for more than a copy of their text: MPL-2.0 (section
// 3.2) requires saying how to get the source, and those of FreeType (section 2) and SVGo require a credit.
const preamble = `The programs in this archive contain the following software. LICENSE has the terms of msgpath itself.
Each module is unmodified, and "go mod download PATH@VERSION" fetches its source.
The program msgpath is based in part on the work of the FreeType Team, under the FreeType License,
and uses SVGo (https://github.com/ajstarks/svgo).
`

// joinLicenses returns the preamble followed by the licences and notices of dependencies, sorted by name. Its error
// names each dependency that has no licence.
func joinLicenses(dependencies map[string]dependency) ([]byte, error) {
	joined := []byte(preamble)
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(dependencies)) {
		d := dependencies[name]
		files, err := d.legalFiles()
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", name, err))
			continue
		}
		for _, file := range files {
			text, err := os.ReadFile(filepath.Join(d.root, file))
			if err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			joined = fmt.Appendf(joined, "\n== %s: %s\n\n%s\n", name, file, text)
		}
	}
	return joined, errors.Join(errs...)
}

// legalFiles returns the licence and notice files in d.root, in each linked package, and in the folders between them.
// The root alone is not enough, because code that was copied from another project keeps its licence beside it.
func (d dependency) legalFiles() ([]string, error) {
	foldersToSearch := map[string]bool{".": true}
	for _, folder := range d.packageDirs {
		for ; !foldersToSearch[folder]; folder = path.Dir(folder) {
			foldersToSearch[folder] = true
		}
	}
	var files []string
	err := fs.WalkDir(os.DirFS(d.root), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir():
			if !foldersToSearch[name] && !isLicenseFolder(name) {
				return fs.SkipDir
			}
		case path.Ext(name) == ".go": // source code, even if it is named like notice_response.go
		case licenseNamePattern.MatchString(entry.Name()), noticeNamePattern.MatchString(entry.Name()),
			isLicenseFolder(path.Dir(name)):
			files = append(files, name)
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", d.root, err)
	}
	// The module needs a licence at its root. A notice or the licence of a single package does not cover it.
	if !slices.ContainsFunc(files, licenseNamePattern.MatchString) {
		return nil, fmt.Errorf("no LICENSE or COPYING file in %s: use a version that has one", d.root)
	}
	return files, nil
}

// isLicenseFolder reports whether the folder is called "licenses". Every file in such a folder is a licence, whatever
// its name, as in licenses/ftl.txt.
func isLicenseFolder(name string) bool { return strings.EqualFold(path.Base(name), "licenses") }
