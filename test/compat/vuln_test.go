package compat

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The script of "make vuln" runs on small modules, with a local vulnerability database.
func TestVulnScriptExitCodes(t *testing.T) {
	skipUnlessCompat(t)
	const modified = `"modified": "2026-01-01T00:00:00Z"`
	dir := unpack(t, mapFS(map[string]string{
		"db/index/db.json":      `{` + modified + `}`,
		"db/index/modules.json": `[{"path": "stdlib", "vulns": [{"id": "GO-0000-0001", ` + modified + `}]}]`,
		"db/ID/GO-0000-0001.json": `{"id": "GO-0000-0001", ` + modified + `, "details": "Made up for this test.", "database_specific": {}, "affected": [{
			"package": {"name": "stdlib", "ecosystem": "Go"},
			"ranges": [{"type": "SEMVER", "events": [{"introduced": "0"}]}],
			"ecosystem_specific": {"imports": [{"path": "unicode/utf16", "symbols": ["IsSurrogate"]}]}}]}`,
		"clean/go.mod":     "module example.org/clean\ngo 1.26",
		"clean/main.go":    `package main; func main() {}`,
		"affected/go.mod":  "module example.org/affected\ngo 1.26",
		"affected/main.go": `package main; import "unicode/utf16"; func main() { println(utf16.IsSurrogate(0)) }`,
	}))
	script, err := filepath.Abs(filepath.Join(root, ".ci", "vuln"))
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		database, modules string
		code              int
		saved             string
	}{
		{"db", "clean", 0, "No vulnerabilities found"},
		{"db", "affected clean", 3, "GO-0000-0001"},
		{"missing", "clean", 4, "missing"},
	} {
		vuln := exec.Command(script, strings.Fields(test.modules)...)
		vuln.Dir, vuln.Env = dir, append(os.Environ(), "VULNDB=file://"+filepath.Join(dir, test.database))
		output, runErr := vuln.CombinedOutput()
		saved, err := os.ReadFile(filepath.Join(dir, "out", "vuln.txt"))
		if vuln.ProcessState.ExitCode() != test.code || !strings.Contains(string(saved), test.saved) {
			t.Errorf("%+v: %v, %v\n%s", test, runErr, err, output)
		}
	}
}
