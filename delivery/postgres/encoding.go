package postgres

import (
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// storableTexts returns texts, which are error messages, in a form that the database can store. If the database's
// encoding rejects any of them, all are escaped to ASCII. Otherwise they are unchanged.
//
// What is rejected also depends on the driver and the connection, so storableTexts finds out by sending the texts to
// the server through try. A statement that fails in try must not abort the caller's transaction. An error that is not
// about the encoding is ignored here, and left for the caller to meet when it stores the texts.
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
