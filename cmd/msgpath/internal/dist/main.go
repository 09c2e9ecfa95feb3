// Command dist builds the release archives and their checksums. Run it in the root of the checkout:
//
//	dist [-o DIR] [OS/ARCH ...]
package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"debug/buildinfo"
	"flag"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/msgpath/msgpath/internal/process/command"
)

var platforms = []string{"linux/amd64", "linux/arm64", "darwin/amd64", "darwin/arm64", "windows/amd64", "windows/arm64"}

// commands are the programs in each archive. msgpath is built with the operation counters compiled in, so that it can
// take measurements on a machine that has no Go toolchain to rebuild it.
var commands = []struct{ name, tags string }{{"msgpath", "msgpathcounters"}, {"relaynode", ""}}

var documents = []string{"CHANGELOG.md", "LICENSE", "README.md"}

func main() {
	log.SetFlags(0)
	log.SetPrefix("dist: ")
	out := flag.String("o", "dist", "output `directory`")
	flag.Parse()
	if err := run(*out, flag.Args()); err != nil {
		log.Fatal(err)
	}
}

func run(outDir string, targets []string) error {
	if len(targets) == 0 {
		targets = platforms
	}
	for _, target := range targets {
		if !slices.Contains(platforms, target) {
			return fmt.Errorf("unknown target %q: want one or more of %s", target, strings.Join(platforms, " "))
		}
	}
	if err := os.MkdirAll(outDir, 0o755); err != nil {
		return err
	}
	for _, target := range targets {
		log.Print("building ", target)
		goos, goarch, _ := strings.Cut(target, "/")
		r, err := build(goos, goarch)
		if err != nil {
			return fmt.Errorf("%s: %w", target, err)
		}
		name, write := r.name+".tar.gz", r.writeTar
		if goos == "windows" {
			name, write = r.name+".zip", r.writeZip
		}
		var archive bytes.Buffer
		if err := write(&archive); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(outDir, name), archive.Bytes(), 0o644); err != nil {
			return err
		}
		fmt.Println(filepath.Join(outDir, name))
	}
	return writeChecksums(outDir)
}

func buildEnvironment(goos, goarch string) []string {
	return []string{"GOOS=" + goos, "GOARCH=" + goarch, "CGO_ENABLED=0"}
}

// build compiles the commands for one platform, and returns them with the other files of its archive.
func build(goos, goarch string) (release, error) {
	var r release
	licenses, err := thirdPartyLicenses(goos, goarch) // first, so that an error is not delayed by minutes of compiling
	if err != nil {
		return r, err
	}
	binDir, err := os.MkdirTemp("", "msgpath-dist-")
	if err != nil {
		return r, err
	}
	defer os.RemoveAll(binDir)
	for _, c := range commands {
		program := filepath.Join(binDir, c.name)
		if goos == "windows" {
			program += ".exe"
		}
		// "msgpath prove-zero" also compiles with -trimpath and without cgo, so it and dist share the build cache.
		if _, err := command.Output(context.Background(), "", buildEnvironment(goos, goarch),
			"go", "build", "-trimpath", "-buildvcs=auto", "-ldflags=-w", "-tags="+c.tags, "-o", program, "./cmd/"+c.name); err != nil {
			return r, err
		}
		if err := r.addFile(program, 0o755); err != nil {
			return r, err
		}
	}
	for _, name := range documents {
		if err := r.addFile(name, 0o644); err != nil {
			return r, err
		}
	}
	r.files = append(r.files, file{"THIRD_PARTY_LICENSES.txt", 0o644, licenses})

	info, err := buildinfo.Read(bytes.NewReader(r.files[0].content))
	if err != nil {
		return r, err
	}
	r.name = fmt.Sprintf("msgpath_%s_%s_%s", strings.Trim(info.Main.Version, "()"), goos, goarch)
	r.modTime = time.Now()
	for _, setting := range info.Settings {
		if setting.Key == "vcs.time" {
			r.modTime, err = time.Parse(time.RFC3339, setting.Value)
		}
	}
	return r, err
}

// writeChecksums writes the file SHA256SUMS in the format of sha256sum. It lists every archive in dir, including those
// of earlier runs, so that the targets need not all be built in one run.
func writeChecksums(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	var sums []byte
	for _, entry := range entries {
		if ext := filepath.Ext(entry.Name()); ext != ".gz" && ext != ".zip" {
			continue
		}
		content, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		if err != nil {
			return err
		}
		sums = fmt.Appendf(sums, "%x  %s\n", sha256.Sum256(content), entry.Name()) //msgpath:uncounted of a release archive
	}
	return os.WriteFile(filepath.Join(dir, "SHA256SUMS"), sums, 0o644)
}
