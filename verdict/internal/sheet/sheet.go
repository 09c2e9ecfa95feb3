package sheet

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
)

const (
	delimiters = ",;\t|"
	fence      = "```" // encloses a table that is quoted in Markdown
)

// ErrSeveralTables refuses a document, because reading one of its tables could hide a failure in another.
var ErrSeveralTables = errors.New("the document has several tables: save the one to read as a file of its own")

// Table is a header and the rows below it. All have the same number of cells.
type Table struct {
	Header    Row
	Rows      []Row
	delimiter rune
	columns   map[string]int // by Key
}

// Row is one record, with the space around its cells removed.
type Row struct {
	Line  int
	Cells []string
}

var separators = strings.NewReplacer("_", " ", "-", " ", "/", " per ")

// Key returns a column name without differences of case and word separators.
func Key(name string) string {
	return strings.Join(strings.Fields(separators.Replace(strings.ToLower(name))), "_")
}

// Column returns the index of a column, or -1.
func (t *Table) Column(name string) int {
	if i, ok := t.columns[Key(name)]; ok {
		return i
	}
	return -1
}

// HeaderLine returns the number of the first line that has two of the column names, or 0.
func HeaderLine(text string, names []string) int {
	number, _, _ := findHeader(text, names)
	return number
}

func findHeader(text string, names []string) (number, offset int, delimiter rune) {
	keys := make(map[string]bool)
	for _, name := range names {
		keys[Key(name)] = true
	}
	for line := range strings.Lines(text) {
		number++
		for _, delimiter := range delimiters {
			if !strings.ContainsRune(line, delimiter) || delimiter == '|' && line[0] == '|' { // a Markdown table
				continue
			}
			found := 0
			for cell := range strings.SplitSeq(line, string(delimiter)) {
				if keys[Key(strings.Trim(cell, "\" \n"))] {
					found++
				}
			}
			if found >= 2 {
				return number, offset, delimiter
			}
		}
		offset += len(line)
	}
	return 0, 0, 0
}

var spaceAfterQuote = regexp.MustCompile(`(?m)" +$`)

// Read returns the table in text, which must have all the required columns.
func Read(text string, required []string) (*Table, error) {
	first, offset, delimiter := findHeader(text, required)
	if first == 0 {
		return nil, fmt.Errorf("no header with the columns %s", strings.Join(required, ", "))
	}
	header, _, _ := strings.Cut(text[offset:], "\n")
	if row := rowAbove(text[:offset], header, delimiter, len(required)); row > 0 {
		return nil, fmt.Errorf("line %d: a row above the header on line %d: move the header to the top", row, first)
	}
	body, after, _ := strings.Cut(text[offset:], "\n"+fence)
	if HeaderLine(after, required) > 0 {
		return nil, ErrSeveralTables
	}

	// Blank lines replace the title, so that the reader's line numbers are those of the file.
	in := csv.NewReader(strings.NewReader(strings.Repeat("\n", first-1) + spaceAfterQuote.ReplaceAllString(body, `"`)))
	in.Comma, in.FieldsPerRecord, in.TrimLeadingSpace = delimiter, -1, delimiter != '\t'
	t := &Table{delimiter: delimiter}
	for {
		cells, err := in.Read()
		if errors.Is(err, io.EOF) {
			return t, nil
		} else if err != nil {
			return nil, err
		}
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		line, _ := in.FieldPos(0)
		if t.columns == nil {
			err = t.setHeader(Row{line, cells}, required)
		} else {
			err = t.add(Row{line, cells})
		}
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", line, err)
		}
	}
}

// rowAbove returns the number of the first line above a header that has the cells of a row, or 0. If the header
// is in a fenced block, the text is a Markdown document, which may have prose outside such blocks.
func rowAbove(above, header string, delimiter rune, width int) int {
	isDocument := strings.Count("\n"+above, "\n"+fence)%2 == 1
	number, inBlock := 0, false
	for line := range strings.Lines(above) {
		number++
		if strings.HasPrefix(line, fence) {
			inBlock = !inBlock
		}
		if isDocument && !inBlock && isProse(line, header, delimiter) {
			continue
		}
		cells := strings.FieldsFunc(line, func(c rune) bool { return c == delimiter || c == '"' || c == '\n' })
		if len(cells) >= width {
			return number
		}
	}
	return 0
}

// isProse distinguishes prose from a row that was pasted beside its block, perhaps with a remark or cut short.
// Prose has spaces between its commas. A row has a number, and cells without a space for most of the columns.
func isProse(line, header string, delimiter rune) bool {
	cells := strings.Split(strings.TrimSpace(line), string(delimiter))
	bare := slices.DeleteFunc(cells, func(cell string) bool { return strings.Contains(cell, " ") })
	hasNumber := slices.ContainsFunc(bare, func(cell string) bool {
		_, isNumber := parse(strings.Trim(cell, `"`), ".")
		return isNumber
	})
	columns := strings.Count(header, string(delimiter)) + 1
	return !hasNumber || 2*len(bare) <= columns
}

func (t *Table) setHeader(header Row, required []string) error {
	t.Header, t.columns = header, make(map[string]int)
	for i, name := range header.Cells {
		if name == "" {
			continue
		}
		if t.Column(name) >= 0 {
			return fmt.Errorf("column %q appears twice: remove or rename one", name)
		}
		t.columns[Key(name)], t.Header.Cells = i, header.Cells[:i+1]
	}
	missing := slices.DeleteFunc(slices.Clone(required), func(name string) bool { return t.Column(name) >= 0 })
	if len(missing) > 0 {
		return fmt.Errorf("the header has no column %s", strings.Join(missing, ", "))
	}
	return nil
}

// add appends a row unless it is empty, a comment, or the header of a concatenated file.
func (t *Table) add(row Row) error {
	width := len(t.Header.Cells)
	switch {
	case isEmpty(row.Cells), strings.HasPrefix(row.Cells[0], "#") && isEmpty(row.Cells[1:]):
	case len(row.Cells) < width:
		return fmt.Errorf("%d cells, but the header has %d: the row is truncated or not part of the table", len(row.Cells), width)
	case !isEmpty(row.Cells[width:]):
		return fmt.Errorf("%d cells, but the header has %d: put cells that contain %q in quotes", len(row.Cells), width, t.delimiter)
	case !slices.Equal(row.Cells[:width], t.Header.Cells):
		t.Rows = append(t.Rows, Row{row.Line, row.Cells[:width]})
	}
	return nil
}

func isEmpty(cells []string) bool {
	return !slices.ContainsFunc(cells, func(cell string) bool { return strings.Trim(cell, delimiters) != "" })
}
