package instrument

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/txtar"

	"github.com/msgpath/msgpath/internal/testutil/golden"
)

// An archive's files "events" and "per" set Config.Events and Config.Per. The others are the package to instrument.
func TestRewrite(t *testing.T) {
	for _, name := range []string{"events", "generated", "hashes", "messages", "pieces"} {
		t.Run(name, func(t *testing.T) {
			r := rewrite(t, filepath.Join("testdata", name+".txtar"))
			var got txtar.Archive
			changed := r.changedFiles()
			delete(changed, glueFile) // this generated file has the notes, and is otherwise the same in every package
			for _, file := range slices.Sorted(maps.Keys(changed)) {
				got.Files = append(got.Files, txtar.File{Name: file, Data: changed[file]})
				// Only the wrappers appended to the file, called shells, may add lines.
				beforeShells, _, _ := strings.Cut(string(changed[file]), "\n/*line ")
				linesAfter, linesBefore := strings.Count(beforeShells, "\n"), strings.Count(string(r.texts[file]), "\n")
				if linesAfter != linesBefore {
					t.Errorf("%s has %d lines, and had %d", file, linesAfter, linesBefore)
				}
			}
			got.Files = append(got.Files, txtar.File{Name: "notes", Data: []byte(strings.Join(slices.Compact(r.notes), "\n"))})
			golden.Equal(t, filepath.Join("testdata", name+".golden"), txtar.Format(&got))
		})
	}
}

func rewrite(t *testing.T, archiveName string) *rewriter {
	t.Helper()
	archive, err := txtar.ParseFile(archiveName)
	if err != nil {
		t.Fatal(err)
	}
	var config Config
	u := unit{pkg: "example.org/wire", linkerPath: "example.org/wire", isOwn: true, texts: make(map[string][]byte)}
	for _, f := range archive.Files {
		switch text := strings.TrimSpace(string(f.Data)); f.Name {
		case "events":
			config.Events = strings.Split(text, "\n")
		case "per":
			config.Per = text
		default:
			u.texts[f.Name] = f.Data
		}
	}
	return instrumented(t, u, config)
}

func instrumented(t *testing.T, u unit, config Config) *rewriter {
	t.Helper()
	events, err := parseEvents(config.Events)
	if err != nil {
		t.Fatal(err)
	}
	per, err := parsePer(config.Per)
	if err != nil {
		t.Fatal(err)
	}
	r, err := u.parse()
	if err != nil {
		t.Fatal(err)
	}
	if err := r.instrument(events, nil, per); err != nil {
		t.Fatal(err)
	}
	return r
}
