package postgres

import (
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// storableTexts returns error texts in a form that the database can store: unchanged, or all escaped to ASCII if the
// database's encoding rejects one of them. That also depends on the driver and the connection, so storableTexts sends
// the texts to the server through try, which must not abort the caller's transaction. An error of try that is not
// about the encoding is ignored, and left for the caller's write to report.
func storableTexts(texts []string, try func(statement) error) []string {
	escaped := make([]string, len(texts))
	for i, text := range texts {
		escaped[i] = toASCII(text)
	}
	if slices.Equal(texts, escaped) {
		return texts
	}
	err := try(statement{sql: "SELECT cardinality($1::text[])", args: []any{texts}})
	if sqlState(err) == codeUntranslatable || sqlState(err) == codeInvalidBytes {
		return escaped
	}
	return texts
}

// toASCII replaces the non-ASCII characters of text with Go's escapes, such as \u20ac.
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
