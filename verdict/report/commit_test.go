package report

import (
	"strings"
	"testing"
)

// A page that named the clean commit would call it better or worse than itself.
func TestUncommittedChangesAreNamed(t *testing.T) {
	const clean, dirty = "0123456789abcdef", "0123456789abcdef+dirty"
	for _, tt := range []struct{ before, after, header string }{
		{clean, dirty, "<code>0123456789ab</code> → <code>0123456789ab&#43;dirty</code>"},
		{dirty, clean, "<code>0123456789ab&#43;dirty</code> → <code>0123456789ab</code>"},
	} {
		p := regression()
		p.BeforeName = ""
		p.Before.Environment = map[string]string{"commit": tt.before}
		p.Run.Environment = map[string]string{"commit": tt.after}
		_, header, _ := strings.Cut(string(render(t, WriteHTML, p)), "<header>")
		header, _, _ = strings.Cut(header, "</header>")
		if !strings.Contains(header, tt.header) {
			t.Errorf("the header is %s, want %s in it", header, tt.header)
		}
		document := string(render(t, WriteMarkdown, p))
		if strings.Count(document, "commit 0123456789ab with uncommitted changes") != 1 {
			t.Errorf("the Markdown must name the changes of one side:\n%s", document)
		}
	}
}
