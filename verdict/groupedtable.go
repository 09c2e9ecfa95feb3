package verdict

import (
	"path"
	"slices"
	"strings"
	"unicode/utf8"
)

// groupedTable is a table for a terminal with a line above each group of rows.
type groupedTable struct {
	head   []string
	words  int // columns that are aligned left; the first has the name of a function
	rows   [][]string
	groups []string // of each row
}

func (t *groupedTable) add(group string, row []string) {
	t.rows, t.groups = append(t.rows, row), append(t.groups, group)
}

// String shortens the lines and the names of functions until the table fits 100 columns.
func (t *groupedTable) String() string {
	var lines []string
	for step := range 16 {
		longest, rows := 60-4*(step%8), [][]string{t.head}
		if step >= 8 {
			longest -= 12
		}
		for _, row := range t.rows {
			row = slices.Clone(row)
			if _, local, ok := strings.Cut(row[0], "."); ok && utf8.RuneCountInString(row[0]) > longest {
				row[0] = "…" + local // without its package
			}
			if name := []rune(row[0]); len(name) > longest {
				row[0] = "…" + string(name[len(name)-longest+1:])
			}
			if row[0] = "  " + row[0]; step >= 8 && row[1] != "" {
				row[1] = path.Base(row[1])
			}
			rows = append(rows, row)
		}
		lines = strings.SplitAfter(strings.TrimSuffix(Table(rows, t.words, false), "\n"), "\n")
		if !slices.ContainsFunc(lines, func(line string) bool { return utf8.RuneCountInString(line) > 101 }) {
			break
		}
	}
	var out strings.Builder
	for i, line := range lines {
		if i > 0 && (i == 1 || t.groups[i-1] != t.groups[i-2]) {
			out.WriteString(Wrap("", "  ", t.groups[i-1]))
		}
		out.WriteString(line)
	}
	return out.String() + "\n"
}
