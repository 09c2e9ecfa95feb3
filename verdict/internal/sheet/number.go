package sheet

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// ErrNotNumber is wrapped by the error for a cell that is not a number, whether the decimal mark is "." or ",".
var ErrNotNumber = errors.New("not a number")

// Notation is how a table writes numbers. Without it, "2.000" could mean two or two thousand.
type Notation struct {
	decimalMark      string // "." or ","; empty if no cell shows which it is
	isCommaSeparated bool
}

// numberPatterns maps each decimal mark to the pattern of a number that is written with it.
var numberPatterns = map[string]*regexp.Regexp{
	".": regexp.MustCompile(`^[-+]?(?:\d*|[1-9]\d{0,2}(?:[, ]\d{2,3})*[, ]\d{3})(?:\.\d*)?(?:[eE][-+]?\d+)?$`),
	",": regexp.MustCompile(`^[-+]?(?:\d*|[1-9]\d{0,2}(?:[. ]\d{3})+)(?:,\d*)?(?:[eE][-+]?\d+)?$`),
}

var typographyReplacer = strings.NewReplacer(
	"\u2212", "-", "\u00a0", " ", "\u202f", " ", "\u2009", " ", "'", " ", "’", " ",
)

func parseNumber(cell, decimalMark string) (float64, bool) {
	cell = strings.TrimSpace(typographyReplacer.Replace(cell))
	if !numberPatterns[decimalMark].MatchString(cell) {
		return 0, false
	}
	v, err := strconv.ParseFloat(strings.Map(func(c rune) rune {
		switch c {
		case rune(decimalMark[0]):
			return '.'
		case '.', ',', ' ':
			return -1
		}
		return c
	}, cell), 64)
	return v, err == nil
}

// Notation infers the table's decimal mark from the given numeric columns. A cell such as "1.5" shows the mark, because
// it is valid with only one mark. "2.000" is valid with either. It is an error if two cells show different marks.
func (t *Table) Notation(columns []int) (Notation, error) {
	n := Notation{isCommaSeparated: t.delimiter == ','}
	decidingCell := ""
	for _, row := range t.Rows {
		for _, i := range columns {
			_, validWithPoint := parseNumber(row.Cells[i], ".")
			_, validWithComma := parseNumber(row.Cells[i], ",")
			mark := "."
			if validWithComma {
				mark = ","
			}
			if validWithPoint == validWithComma || mark == n.decimalMark {
				continue
			}
			where := fmt.Sprintf("line %d: column %s: %q", row.Line, t.Header.Cells[i], row.Cells[i])
			if n.decimalMark != "" {
				return n, fmt.Errorf("%s and %s have different decimal marks: use either points or commas", where, decidingCell)
			}
			n.decimalMark, decidingCell = mark, where
		}
	}
	return n, nil
}

// Parse returns the number in cell. It returns an error if cell is not a number, or if its value depends on a decimal
// mark that is not known.
func (n Notation) Parse(cell string) (float64, error) {
	pointValue, validWithPoint := parseNumber(cell, ".")
	commaValue, validWithComma := parseNumber(cell, ",")
	switch {
	case !validWithPoint && !validWithComma:
		return 0, fmt.Errorf("%.40q is %w", cell, ErrNotNumber)
	case !validWithPoint || validWithComma && n.decimalMark == ",":
		return commaValue, nil
	case !validWithComma || pointValue == commaValue || n.decimalMark == "." ||
		n.isCommaSeparated && !strings.Contains(cell, ","):
		return pointValue, nil
	}
	return 0, fmt.Errorf("%q is ambiguous (%v or %v): save the file comma-separated, with decimal points and no thousands separators", cell, pointValue, commaValue)
}

// IsMissing reports whether a cell says that there is no value.
func IsMissing(cell string) bool {
	switch strings.ToLower(cell) {
	case "", "n/a", "#n/a", "na":
		return true
	}
	return false
}
