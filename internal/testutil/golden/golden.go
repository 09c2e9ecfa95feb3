package golden

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// Update is the flag -update.
var Update = flag.Bool("update", false, "write the files that tests compare with")

// Equal fails t unless file holds got.
func Equal(t testing.TB, file string, got []byte) {
	t.Helper()
	if *Update {
		if err := os.WriteFile(file, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), string(got)); diff != "" {
		t.Errorf("%s differs (-want +got); -update writes it anew:\n%s", file, diff)
	}
}

// Cases is like [Equal] for a file that holds several texts, each under a heading with its name, sorted by name.
func Cases(t testing.TB, file string, texts map[string]string) {
	t.Helper()
	var sections []string
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		sections = append(sections, fmt.Sprintf("-- %s --\n%s", name, texts[name]))
	}
	Equal(t, file, []byte(strings.Join(sections, "\n")))
}
