package verdict

import (
	"path"
	"slices"
	"strings"
	"unicode/utf8"
)

// groupedTable is a table for a terminal with a heading above each group of rows.
type groupedTable struct {
	head        []string
	textColumns int // number of left-aligned leading columns; the first two hold a function and its source position
	rows        [][]string
	groups      []string // groups[i] is the heading of the group of rows[i]
}

func (t *groupedTable) add(group string, row []string) {
	t.rows = append(t.rows, row)
	t.groups = append(t.groups, group)
}

// String renders the table. It tries up to 16 layouts, and stops at the first that fits 100 columns. Steps 0 to 7
// shorten the function names more and more. Steps 8 to 15 drop the directories from the source positions, and shorten
// the names again, starting from a width of 48.
func (t *groupedTable) String() string {
	var lines []string
	for step := range 16 {
		maxNameWidth := 60 - 4*(step%8)
		rows := [][]string{t.head}
		if step >= 8 {
			maxNameWidth -= 12
		}
		for _, row := range t.rows {
			row = slices.Clone(row)
			if _, local, ok := strings.Cut(row[0], "."); ok && utf8.RuneCountInString(row[0]) > maxNameWidth {
				row[0] = "…" + local // drop the package
			}
			if name := []rune(row[0]); len(name) > maxNameWidth {
				row[0] = "…" + string(name[len(name)-maxNameWidth+1:])
			}
			row[0] = "  " + row[0]
			if step >= 8 && row[1] != "" {
				row[1] = path.Base(row[1])
			}
			rows = append(rows, row)
		}
		lines = strings.SplitAfter(strings.TrimSuffix(Table(rows, t.textColumns, false), "\n"), "\n")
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
