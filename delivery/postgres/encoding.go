package postgres

import (
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// storable returns error texts as the database can store them: unchanged, or in ASCII if its encoding refuses one.
// That depends on the driver and the connection too, so it asks the server through try, which must not abort the
// caller's transaction. Any other error is left for the caller's write to report.
func storable(texts []string, try func(statement) error) []string {
	escaped := make([]string, len(texts))
	for i, text := range texts {
		escaped[i] = toASCII(text)
	}
	if slices.Equal(texts, escaped) {
		return texts
	}
	err := try(statement{sql: "SELECT cardinality($1::text[])", args: []any{texts}})
	if code(err) == untranslatable || code(err) == invalidBytes {
		return escaped
	}
	return texts
}

// toASCII replaces the other characters of text with Go's escapes, such as \u20ac.
func toASCII(text string) string {
	var b strings.Builder
	for _, r := range text {
		if r <= unicode.MaxASCII {
			b.WriteRune(r)
		} else {
			b.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		}
	}
	return b.String()
}
