package report

import (
	"fmt"
	"io"
	"net/url"
	"strings"

	"github.com/msgpath/msgpath/internal/text/escape"
	"github.com/msgpath/msgpath/verdict"
)

// document builds Markdown from plain text. Every block ends with an empty line.
type document struct {
	text strings.Builder
	err  error
}

// escapeMarkdown trims and escapes text. The result is safe at the start of a line, because a leading character that
// would open a heading, quote or list is escaped too.
func escapeMarkdown(text string) string {
	text = escape.Markdown(strings.TrimSpace(text))
	if strings.IndexAny(text, "#>+-") == 0 {
		return `\` + text
	}
	return text
}

// codeSpan puts text between backticks. Text with markup is escaped instead, because escapes do not work in
// a code span and a backtick would end it.
func codeSpan(text string) string {
	if text == "" || escapeMarkdown(text) != text {
		return escapeMarkdown(text)
	}
	return "`" + text + "`"
}

// block adds text that is Markdown already.
func (d *document) block(markdown string) {
	markdown = strings.Trim(markdown, "\n")
	if markdown != "" {
		d.text.WriteString(markdown + "\n\n")
	}
}

// include calls write, and adds the Markdown that it writes as a block. An error is kept for writeTo to return.
func (d *document) include(write func(io.Writer) error) {
	var markdown strings.Builder
	if err := write(&markdown); err != nil {
		d.err = err
	}
	d.block(markdown.String())
}

func (d *document) heading(text string) { d.block("## " + escapeMarkdown(text)) }

// fold calls addContent, and hides the blocks that it adds until the reader opens them. summary is not escaped.
func (d *document) fold(summary string, addContent func()) {
	d.block("<details><summary>" + summary + "</summary>")
	addContent()
	d.block("</details>")
}

func (d *document) paragraphs(texts ...string) {
	for _, text := range texts {
		d.block(escapeMarkdown(text))
	}
}

func (d *document) list(items []string) {
	var list strings.Builder
	for _, item := range items {
		list.WriteString("- " + escapeMarkdown(item) + "\n")
	}
	d.block(list.String())
}

func (d *document) findings(all []finding) {
	var list strings.Builder
	for _, f := range all {
		list.WriteString("- " + escapeMarkdown(f.Text) + "\n")
		for _, line := range f.Lines {
			list.WriteString("  - " + escapeMarkdown(line) + "\n")
		}
	}
	d.block(list.String())
}

// links adds a paragraph that begins with lead and links to each of the files. It skips empty names.
func (d *document) links(lead string, files []string) {
	var links []string
	for _, file := range files {
		if file != "" {
			elements := strings.Split(file, "/")
			for i, element := range elements {
				// PathEscape would keep a colon, which could make the file name look like a URL with a scheme.
				elements[i] = strings.ReplaceAll(url.QueryEscape(element), "+", "%20")
			}
			links = append(links, "["+escapeMarkdown(file)+"]("+strings.Join(elements, "/")+")")
		}
	}
	if links != nil {
		d.block(escapeMarkdown(lead) + " " + strings.Join(links, ", "))
	}
}

// tables adds tables with their captions. The first textColumns columns are aligned left.
func (d *document) tables(textColumns int, grids ...grid) {
	for _, g := range grids {
		d.paragraphs(g.Caption + ":")
		d.block(verdict.Table(append([][]string{g.Head}, g.Rows...), textColumns, true))
	}
}

// csv adds text as a code block. It lengthens the fence until text does not contain it, so that text cannot end the
// block early.
func (d *document) csv(text string) {
	fence := "```"
	for strings.Contains(text, fence) {
		fence += fence
	}
	d.block(fence + "csv\n" + escape.Text(text) + fence)
}

func (d *document) writeTo(w io.Writer) error {
	if d.err == nil {
		_, d.err = io.WriteString(w, strings.TrimSuffix(d.text.String(), "\n"))
	}
	if d.err != nil {
		return fmt.Errorf("report: write Markdown: %w", d.err)
	}
	return nil
}
