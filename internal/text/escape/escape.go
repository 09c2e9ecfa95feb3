package escape

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// Line returns s as one line for a terminal. Control characters, line breaks, bidirectional
// overrides and invalid UTF-8 become Go escapes such as \x1b. Line is idempotent.
func Line(s string) string {
	if utf8.ValidString(s) && !strings.ContainsFunc(s, needsEscape) {
		return s
	}
	var out strings.Builder
	for len(s) > 0 {
		c, size := utf8.DecodeRuneInString(s)
		switch {
		case c == utf8.RuneError && size == 1:
			fmt.Fprintf(&out, `\x%02x`, s[0])
		case needsEscape(c):
			out.WriteString(strings.Trim(strconv.QuoteRuneToASCII(c), "'"))
		default:
			out.WriteRune(c)
		}
		s = s[size:]
	}
	return out.String()
}

// needsEscape reports whether c is not a graphic character. It exempts the zero-width non-joiner and joiner, which are
// part of Persian and Indic words and of emoji, and change only how their neighbours are drawn.
func needsEscape(c rune) bool { return !unicode.IsGraphic(c) && !unicode.Is(unicode.Join_Control, c) }

// Text is like [Line], but keeps newlines and tabs.
func Text(s string) string {
	var out strings.Builder
	for {
		i := strings.IndexAny(s, "\n\t")
		if i < 0 {
			return out.String() + Line(s)
		}
		out.WriteString(Line(s[:i]) + s[i:i+1])
		s = s[i+1:]
	}
}

// JSON escapes the control characters that encoding/json leaves in the strings of a document, such as
// bidirectional overrides. The result decodes to the same values.
func JSON(document string) string {
	if !slices.ContainsFunc([]byte(document), func(c byte) bool { return c > '~' }) { // as in a large payload in base64
		return document
	}
	var out strings.Builder
	for _, c := range document {
		if c < ' ' || !needsEscape(c) {
			out.WriteRune(c)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, c) {
			fmt.Fprintf(&out, `\u%04x`, unit)
		}
	}
	return out.String()
}

// autolinked matches what GitHub turns into a mention, a link or an emoji. A backslash does not stop that.
var autolinked = regexp.MustCompile(strings.Join([]string{
	`\B@\w`,                 // @octocat
	`@\S+\.\w`,              // a@example.org
	`://|(?i:www\.)`,        // https://example.org
	`#\d|(?i:gh-\d)`,        // an issue
	`:[a-z_]+:|\B:[\w+-]+:`, // :tada: and :+1:, but not 10:00:00
}, "|"))

// Markdown returns s as one line in which GitHub finds no HTML, links, mentions, emphasis or math. A word that would
// be a link or a mention becomes a code span. Markdown does not escape "|", which the code that writes a table must
// do. It is not idempotent.
func Markdown(s string) string {
	words := strings.Split(Line(s), " ")
	for i, word := range words {
		if autolinked.MatchString(word) {
			words[i] = codeSpan(word)
		} else {
			words[i] = escapeMarkup(word)
		}
	}
	return strings.Join(words, " ")
}

// codeSpan puts word between more backticks than it contains. Spaces, which a renderer drops, keep them apart from the
// word's own backticks.
func codeSpan(word string) string {
	fence := strings.Repeat("`", strings.Count(word, "`")+1)
	if len(fence) > 1 {
		word = " " + word + " "
	}
	return fence + word + fence
}

func escapeMarkup(word string) string {
	var out strings.Builder
	text := []rune(word)
	inWord := func(i int) bool {
		return i >= 0 && i < len(text) && (unicode.IsLetter(text[i]) || unicode.IsDigit(text[i]))
	}
	for i, c := range text {
		switch {
		case c == '&':
			out.WriteString("&amp;")
		case c == '<':
			out.WriteString("&lt;")
		case c == '_' && inWord(i-1) && inWord(i+1): // id_hash is not emphasis
			out.WriteRune(c)
		case strings.ContainsRune("\\`*_~[$", c):
			out.WriteString(`\` + string(c))
		default:
			out.WriteRune(c)
		}
	}
	return out.String()
}

// notFormula matches cells that start like a formula but are none: signed numbers, and a lone "-", which our tables
// print for an unknown node or call site.
var notFormula = regexp.MustCompile(`^(-|[-+]\d+(\.\d+)?([eE][-+]?\d+)?)$`)

// Cell returns s for a CSV cell. Text that a spreadsheet would evaluate as a formula gets a
// leading apostrophe; numbers stay numbers. Quoting is left to encoding/csv.
func Cell(s string) string {
	s = Text(s)
	if isFormula(s) {
		return "'" + s
	}
	return s
}

// TrimCell removes the apostrophe that [Cell] added.
func TrimCell(s string) string {
	if rest, ok := strings.CutPrefix(s, "'"); ok && isFormula(rest) {
		return rest
	}
	return s
}

func isFormula(s string) bool {
	s = strings.TrimSpace(s)
	return s != "" && strings.Contains("=+-@", s[:1]) && !notFormula.MatchString(s)
}

// Cells applies [Cell] to every cell in place and returns rows.
func Cells(rows [][]string) [][]string {
	for _, row := range rows {
		for i := range row {
			row[i] = Cell(row[i])
		}
	}
	return rows
}
