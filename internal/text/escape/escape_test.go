package escape_test

import (
	"testing"

	"github.com/msgpath/msgpath/internal/text/escape"
)

func TestSpecialCharactersAreEscaped(t *testing.T) {
	for _, c := range []struct {
		escape   func(string) string
		in, want string
	}{
		{escape.Line, "134\u00a0µs 名前 \ufffd", "134\u00a0µs 名前 \ufffd"},
		{escape.Line, "\x1b[31m\r\n\t\u009b\x9b", `\x1b[31m\r\n\t\u009b\x9b`},
		{escape.Line, "a\u202eb\u2066c\u2028", `a\u202eb\u2066c\u2028`},
		{escape.Line, "می\u200cروم 👩\u200d🔬 a\u200bb", "می\u200cروم 👩\u200d🔬 a\\u200bb"},
		{escape.Text, "a\x1b\n\tb\r", "a\\x1b\n\tb\\r"},
		{escape.JSON, "{\n\t\"a\": \"+/~\"}", "{\n\t\"a\": \"+/~\"}"},
		{escape.JSON, "\"a\x7f\"", `"a\u007f"`},
		{escape.JSON, "\"µ\u202e\"", `"µ\u202e"`},
		{escape.Markdown, "id_hash __a__ _b_ ~~c~~", `id_hash \_\_a\_\_ \_b\_ \~\~c\~\~`},
		{escape.Markdown, "[a](b)<b>&lt;`c`$d$", "\\[a](b)&lt;b>&amp;lt;\\`c\\`\\$d\\$"},
		{escape.Markdown, "\\*a*\n# b", `\\\*a\*\\n# b`},
		{escape.Markdown, "ask @org/team or a@b.org", "ask `@org/team` or `a@b.org`"},
		{escape.Markdown, "see #12, GH-12, https://b.org/a_b_ WWW.b.org", "see `#12,` `GH-12,` `https://b.org/a_b_` `WWW.b.org`"},
		{escape.Markdown, ":tada: :+1: `@a`<b>", "`:tada:` `:+1:` ``` `@a`<b> ```"},
		{escape.Markdown, "1kB@100 a.go:12:3: 10:00:00 C#", "1kB@100 a.go:12:3: 10:00:00 C#"},
		{escape.Cell, "=1+2", "'=1+2"},
		{escape.Cell, " @SUM(A1)", "' @SUM(A1)"},
		{escape.Cell, "-1+2", "'-1+2"},
		{escape.Cell, "+light", "'+light"},
		{escape.Cell, "\t=1", "'\t=1"},
		{escape.Cell, "-1.5e-06", "-1.5e-06"},
		{escape.Cell, "-", "-"},
		{escape.Cell, "", ""},
		{escape.TrimCell, "'=1+2", "=1+2"},
		{escape.TrimCell, "'tis", "'tis"},
	} {
		if got := c.escape(c.in); got != c.want {
			t.Errorf("%q became %q, want %q", c.in, got, c.want)
		}
	}
}
