package sheet

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// ErrNotNumber is wrapped by the error for a cell that is a number in no locale.
var ErrNotNumber = errors.New("not a number")

// Notation is how a table writes numbers. Alone, "2.000" may be two or two thousand.
type Notation struct {
	mark           string // the decimal mark, if a cell proves it
	commaSeparated bool
}

// numbers are the patterns of a number by decimal mark.
var numbers = map[string]*regexp.Regexp{
	".": regexp.MustCompile(`^[-+]?(?:\d*|[1-9]\d{0,2}(?:[, ]\d{2,3})*[, ]\d{3})(?:\.\d*)?(?:[eE][-+]?\d+)?$`),
	",": regexp.MustCompile(`^[-+]?(?:\d*|[1-9]\d{0,2}(?:[. ]\d{3})+)(?:,\d*)?(?:[eE][-+]?\d+)?$`),
}

var typography = strings.NewReplacer("\u2212", "-", "\u00a0", " ", "\u202f", " ", "\u2009", " ", "'", " ", "’", " ")

func parse(cell, mark string) (float64, bool) {
	if cell = strings.TrimSpace(typography.Replace(cell)); !numbers[mark].MatchString(cell) {
		return 0, false
	}
	v, err := strconv.ParseFloat(strings.Map(func(c rune) rune {
		switch c {
		case rune(mark[0]):
			return '.'
		case '.', ',', ' ':
			return -1
		}
		return c
	}, cell), 64)
	return v, err == nil
}

// Notation infers the decimal mark from the cells of numeric columns that have only one reading.
func (t *Table) Notation(columns []int) (Notation, error) {
	n, proof := Notation{commaSeparated: t.delimiter == ','}, ""
	for _, row := range t.Rows {
		for _, i := range columns {
			_, point := parse(row.Cells[i], ".")
			_, comma := parse(row.Cells[i], ",")
			mark := "."
			if comma {
				mark = ","
			}
			if point == comma || mark == n.mark {
				continue
			}
			where := fmt.Sprintf("line %d: column %s: %q", row.Line, t.Header.Cells[i], row.Cells[i])
			if n.mark != "" {
				return n, fmt.Errorf("%s and %s have different decimal marks: use either points or commas", where, proof)
			}
			n.mark, proof = mark, where
		}
	}
	return n, nil
}

// Parse returns the number in a cell, and an error if it has none or could be either of two.
func (n Notation) Parse(cell string) (float64, error) {
	point, isPoint := parse(cell, ".")
	comma, isComma := parse(cell, ",")
	switch {
	case !isPoint && !isComma:
		return 0, fmt.Errorf("%.40q is %w", cell, ErrNotNumber)
	case !isPoint || isComma && n.mark == ",":
		return comma, nil
	case !isComma || point == comma || n.mark == "." || n.commaSeparated && !strings.Contains(cell, ","):
		return point, nil
	}
	return 0, fmt.Errorf("%q is ambiguous (%v or %v): save the file comma-separated, with decimal points and no thousands separators", cell, point, comma)
}

// IsMissing reports whether a cell says that there is no value.
func IsMissing(cell string) bool {
	switch strings.ToLower(cell) {
	case "", "n/a", "#n/a", "na":
		return true
	}
	return false
}
