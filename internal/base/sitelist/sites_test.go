package sitelist

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const testCounters = "example.org/counters"

func tempFile(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "a.go")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func TestDeclaredSites(t *testing.T) {
	head := "package a\n\nimport \"" + testCounters + "\"\n\n"
	files := []string{
		tempFile(t, head+`var s = counters.NewSite("b.s")`),
		tempFile(t, "//go:build never\n\npackage a\n\nimport c \""+testCounters+"\"\n\nvar s = c.NewSite(`a.s`)\n"),
		tempFile(t, "package a\n\nimport \"example.org/other/counters\"\n\nvar s = counters.NewSite(\"a.other\")\n"),
	}
	sites, err := Declared(files, testCounters)
	if err != nil || len(sites) != 2 || sites[0].Name != "a.s" || sites[1].Name != "b.s" || sites[1].Package != "a" || sites[1].Position.Line != 5 {
		t.Errorf("sites %v, %v", sites, err)
	}
	for body, want := range map[string]string{
		"var s = counters.NewSite(name)":  "a.go:5:9: the name of a site must be a string literal",
		"var s = counters.NewSite(`a` +)": "sitelist: parse",
	} {
		if _, err := Declared([]string{tempFile(t, head+body)}, testCounters); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", body, err, want)
		}
	}
}

func TestReadSites(t *testing.T) {
	names, err := Read(tempFile(t, "# title\na.a\n\nb.b\n"))
	if err != nil || !slices.Equal(names, []string{"a.a", "b.b"}) {
		t.Errorf("ReadSites = %v, %v", names, err)
	}
	if _, err := Read("none.txt"); err == nil || !strings.Contains(err.Error(), "no such file") {
		t.Errorf("error %v, want that there is no such file", err)
	}
}
