package annotate

import (
	"errors"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/judge/accept"
	"github.com/msgpath/msgpath/verdict/diff"
)

// An Output writes the result of a comparison for a command such as msgpath check.
type Output struct {
	Title    string      // title of the annotations, such as "msgpath check"
	Accepted accept.List // layout of the list "accept" in the project's settings file
}

// Write writes the comparison r to w. format is a value of the flag --format.
func (o Output) Write(w io.Writer, format string, r diff.Result) error {
	switch format {
	case "github":
		return o.writeAnnotations(w, r)
	case "json":
		return diff.WriteJSON(w, r)
	case "csv":
		return diff.WriteCSV(w, r)
	}
	write, instructions := diff.WriteText, accept.List.Text
	if format == "markdown" {
		write, instructions = diff.WriteMarkdown, accept.List.Markdown
	}
	var text strings.Builder
	if err := write(&text, r); err != nil {
		return err
	}
	var ids []string
	for _, p := range slices.Concat(r.Problems, r.Reviews) {
		if p.ID != "" && !slices.Contains(ids, p.ID) {
			ids = append(ids, p.ID)
		}
	}
	// Package diff does not know the settings, so its instructions for accepting a finding assume a file that
	// accepts nothing yet. Replace them with instructions that fit the project's file.
	forEmptyList := instructions(accept.List{}, ids...)
	forSettings := instructions(o.Accepted, ids...)
	_, err := io.WriteString(w, strings.Replace(text.String(), forEmptyList, forSettings, 1))
	return err
}

// addSummary appends Markdown to the GitHub job summary, if there is one. A failure is only a warning, because
// the annotations and the exit code still give the verdict.
func (c *workflowCommands) addSummary(title string, write func(io.Writer) error) {
	name := os.Getenv("GITHUB_STEP_SUMMARY")
	if name == "" {
		return
	}
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err == nil {
		_, err = io.WriteString(file, "\n### "+title+"\n\n") // the empty line separates the heading from earlier output
		err = errors.Join(err, write(file), file.Close())
	}
	if err != nil {
		c.add("warning", title, nil, "the verdict is not in the summary, because GITHUB_STEP_SUMMARY cannot be written: "+err.Error())
	}
}
