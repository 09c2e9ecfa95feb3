package install

import (
	"archive/zip"
	"os"
	"path/filepath"
	"runtime"
	"testing"
)

// dist runs make dist in a fresh clone, and returns a shell in its output directory.
func dist(t *testing.T, user shell, goflags, targets string) shell {
	t.Helper()
	user = clone(t, user)
	user.with("GOFLAGS=-modcacherw "+goflags, "CGO_ENABLED=").run(t, "make dist TARGETS='"+targets+"'")
	return user.in(filepath.Join(user.dir, "dist"))
}

func testArchive(t *testing.T, user shell) {
	user = dist(t, user, "", "linux/"+runtime.GOARCH)
	user.run(t, documentedScript(t, "Release archives"), `^msgpath_v.*\.tar\.gz: OK$`,
		"built with -tags msgpathcounters")
	match(t, read(t, user.dir, "THIRD_PARTY_LICENSES.txt"), `^== Go: LICENSE$`, `^== github.com/libp2p/go-libp2p v\S+: LICENSE$`)
	withoutGo := user.with("PATH="+user.dir, "XDG_CACHE_HOME="+t.TempDir())
	benchmark(t, withoutGo)
	withoutGo.run(t, "relaynode --version", "does not count")
	withoutGo.run(t, "! msgpath crashlab prove", "the go command is not on PATH")
}

// testCrossCompile builds one architecture per system, since each recompiles all dependencies.
func testCrossCompile(t *testing.T, user shell) {
	if os.Getenv("MSGPATH_LONG_TESTS") == "" {
		t.Skip("compiles every dependency twice more; set MSGPATH_LONG_TESTS")
	}
	const unoptimized = "'-gcflags=all=-N -l -dwarf=false'" // compiles faster, and these binaries are not run
	user = dist(t, user, unoptimized, "darwin/arm64 windows/amd64")
	user.run(t, "sha256sum --check SHA256SUMS", `darwin_arm64\.tar\.gz: OK$`, `windows_amd64\.zip: OK$`)
	user.run(t, "tar -xzf *.tar.gz")
	archive, err := zip.OpenReader(filepath.Join(user.dir, user.run(t, "echo *.zip")))
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	if err := os.CopyFS(user.dir, archive); err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{"msgpath", "relaynode"} {
		user.run(t, "go version -m *_darwin_arm64/"+command, "GOOS=darwin", "GOARCH=arm64")
		user.run(t, "go version -m *_windows_amd64/"+command+".exe", "GOOS=windows", "GOARCH=amd64")
	}

	// Also build the packages that neither command links. Internal test helpers may need Unix, so skip internal/.
	user.with("GOFLAGS=-modcacherw -trimpath -ldflags=-w "+unoptimized).run(t, `cd ..
		packages=$(go list ./... ./counters/... | grep -v /internal/)
		GOOS=darwin GOARCH=arm64 go build $packages
		GOOS=windows GOARCH=amd64 go build $packages`)
}
