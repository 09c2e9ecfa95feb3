package alias

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the golden files")

func TestRewrite(t *testing.T) {
	for _, name := range []string{"forms", "old"} {
		t.Run(name, func(t *testing.T) {
			c := loadChange(t, "rewrite/"+name)
			x, err := New(t.Context(), c, optionsFor(t, c))
			if err != nil {
				t.Fatal(err)
			}
			p := c.Head.Checked[0]
			_, texts, err := x.rewrite(c.Head, p.ImportPath, x.copies)
			if err != nil {
				t.Fatal(err)
			}
			var all strings.Builder
			for _, file := range append(p.SourceFiles(), p.TestFiles()...) {
				all.WriteString("-- " + file + " --\n" + string(texts[file]))
			}
			got := strings.ReplaceAll(all.String(), p.Dir+string(filepath.Separator), "")
			golden := filepath.Join("testdata", "rewrite", name+".golden")
			if *update {
				if err := os.WriteFile(golden, []byte(got), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			if want, err := os.ReadFile(golden); err != nil || got != string(want) {
				t.Errorf("the result differs from %s, which -update rewrites (%v):\n%s", golden, err, got)
			}
		})
	}
}
