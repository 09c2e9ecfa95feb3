package report

import (
	"fmt"
	"io"
	"net/url"
	"strings"

	"github.com/msgpath/msgpath/internal/escape"
	"github.com/msgpath/msgpath/verdict"
)

// document builds Markdown from plain text. Every block ends with an empty line.
type document struct {
	text strings.Builder
	err  error
}

// plain escapes text that starts a line, where it could also open a heading, quote or list.
func plain(text string) string {
	text = escape.Markdown(strings.TrimSpace(text))
	if strings.IndexAny(text, "#>+-") == 0 {
		return `\` + text
	}
	return text
}

// codeSpan puts text between backticks. Text with markup is escaped instead, because escapes do not work in
// a code span and a backtick would end it.
func codeSpan(text string) string {
	if text == "" || plain(text) != text {
		return plain(text)
	}
	return "`" + text + "`"
}

// block adds text that is Markdown already.
func (d *document) block(markdown string) {
	if markdown = strings.Trim(markdown, "\n"); markdown != "" {
		d.text.WriteString(markdown + "\n\n")
	}
}

// include adds the Markdown that another package writes.
func (d *document) include(write func(io.Writer) error) {
	var markdown strings.Builder
	if err := write(&markdown); err != nil {
		d.err = err
	}
	d.block(markdown.String())
}

func (d *document) heading(text string) { d.block("## " + plain(text)) }

func (d *document) paragraphs(texts ...string) {
	for _, text := range texts {
		d.block(plain(text))
	}
}

func (d *document) list(items []string) {
	var list strings.Builder
	for _, item := range items {
		list.WriteString("- " + plain(item) + "\n")
	}
	d.block(list.String())
}

func (d *document) findings(all []finding) {
	var list strings.Builder
	for _, f := range all {
		list.WriteString("- " + plain(f.Text) + "\n")
		for _, line := range f.Lines {
			list.WriteString("  - " + plain(line) + "\n")
		}
	}
	d.block(list.String())
}

// links adds a paragraph of links to the files that have a name.
func (d *document) links(lead string, files []string) {
	var links []string
	for _, file := range files {
		if file != "" {
			steps := strings.Split(file, "/")
			for i, step := range steps {
				steps[i] = strings.ReplaceAll(url.QueryEscape(step), "+", "%20") // PathEscape would keep the colon of a scheme
			}
			links = append(links, "["+plain(file)+"]("+strings.Join(steps, "/")+")")
		}
	}
	if links != nil {
		d.block(plain(lead) + " " + strings.Join(links, ", "))
	}
}

// tables adds tables with their captions. The first words columns are aligned left.
func (d *document) tables(words int, grids ...grid) {
	for _, g := range grids {
		d.paragraphs(g.Caption + ":")
		d.block(verdict.Table(append([][]string{g.Head}, g.Rows...), words, true))
	}
}

// csv adds a code block that no cell can close.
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
