//go:build !msgpathcounters

package provezero

import (
	"archive/zip"
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// proxyDir is the directory in which a module proxy keeps the versions of the counters module.
const (
	proxyDir       = "github.com/msgpath/msgpath/counters/@v"
	proxiedVersion = "v0.1.0"
)

// writeProxy writes a file-based module proxy that serves the module in moduleDir, and returns its URL.
func writeProxy(t *testing.T, moduleDir string) string {
	t.Helper()
	dir := t.TempDir()
	var archive bytes.Buffer
	z := zip.NewWriter(&archive)
	err := fs.WalkDir(os.DirFS(moduleDir), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") && path != "go.mod" {
			return err
		}
		data, err := os.ReadFile(filepath.Join(moduleDir, path))
		if err != nil {
			return err
		}
		w, err := z.Create(strings.TrimSuffix(proxyDir, "/@v") + "@" + proxiedVersion + "/" + path)
		if err == nil {
			_, err = w.Write(data)
		}
		return err
	})
	if err != nil || z.Close() != nil {
		t.Fatal(err)
	}
	mod, err := os.ReadFile(filepath.Join(moduleDir, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	for name, data := range map[string][]byte{
		"list": []byte(proxiedVersion + "\n"), proxiedVersion + ".mod": mod, proxiedVersion + ".zip": archive.Bytes(),
		proxiedVersion + ".info": []byte(`{"Version":"` + proxiedVersion + `"}`),
	} {
		writeFile(t, filepath.Join(dir, filepath.FromSlash(proxyDir), name), data)
	}
	return "file://" + filepath.ToSlash(dir)
}

func writeFile(t *testing.T, name string, data []byte) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, data, 0o644); err != nil {
		t.Fatal(err)
	}
}

// writeAdopterModule writes a third-party module that requires counters at proxiedVersion, and returns its directory.
// The module has copies of testdata/node and testdata/traffic.
func writeAdopterModule(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	names := strings.NewReplacer("github.com/msgpath/msgpath/cmd/msgpath/internal/provezero/testdata", "example.org/adopter")
	for _, name := range []string{"node/main.go", "traffic/traffic.go"} {
		data, err := os.ReadFile(filepath.Join("testdata", name))
		if err != nil {
			t.Fatal(err)
		}
		writeFile(t, filepath.Join(dir, name), []byte(names.Replace(string(data))))
	}
	mod := "module example.org/adopter\n\ngo 1.26.0\n\nrequire " + strings.TrimSuffix(proxyDir, "/@v") + " " + proxiedVersion + "\n"
	writeFile(t, filepath.Join(dir, "go.mod"), []byte(mod))
	return dir
}

// Prove works on a third-party module without a list of sites. For such a module, counters is in the module cache,
// where an overlay may not replace a file.
func TestProofOfThirdPartyModule(t *testing.T) {
	t.Setenv("GOPROXY", writeProxy(t, "../../../../counters"))
	t.Setenv("GONOSUMDB", "*")
	t.Setenv("GOFLAGS", "-modcacherw")
	t.Setenv("GOMODCACHE", t.TempDir())
	dir := writeAdopterModule(t)
	g := goTool{dir: dir}
	if _, err := g.run(t.Context(), build{}, "go", "mod", "download", "all"); err != nil {
		t.Fatal(err)
	}
	if _, err := g.run(t.Context(), build{}, "go", "mod", "tidy"); err != nil {
		t.Fatal(err)
	}
	before, err := os.ReadFile(filepath.Join(dir, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if err := Prove(t.Context(), Options{Dir: dir, Node: "./node", Arches: oneArch}, &out); err != nil {
		t.Errorf("%v\n%s", err, &out)
	}
	for _, want := range []string{"code of counters", "code of traffic", "code of node", "counting: names of sites"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no row with %q\n%s", want, &out)
		}
	}
	if after, err := os.ReadFile(filepath.Join(dir, "go.mod")); err != nil || !bytes.Equal(before, after) {
		t.Errorf("go.mod was changed to\n%s%v", after, err)
	}
}
