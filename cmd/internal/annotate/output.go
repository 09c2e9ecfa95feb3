package annotate

import (
	"errors"
	"io"
	"os"
	"slices"

	"github.com/msgpath/msgpath/internal/evidence/accept"
	"github.com/msgpath/msgpath/verdict/diff"
)

// An Output writes the comparisons of one command.
type Output struct {
	Title    string      // of annotations, as "msgpath check"
	Accepted accept.List // of the project's settings
}

// Write writes a comparison in a format, which is a value of --format.
func (o Output) Write(w io.Writer, format string, r diff.Result) error {
	switch format {
	case "github":
		return o.writeAnnotations(w, r)
	case "json":
		return diff.WriteJSON(w, r)
	case "csv":
		return diff.WriteCSV(w, r)
	}
	// Package diff does not know the settings, so the entries that accept findings are written here.
	var ids []string
	r.Problems, r.Reviews = slices.Clone(r.Problems), slices.Clone(r.Reviews)
	for _, problems := range [][]diff.Problem{r.Problems, r.Reviews} {
		for i, p := range problems {
			if p.ID != "" && !slices.Contains(ids, p.ID) {
				ids = append(ids, p.ID)
			}
			problems[i].ID = ""
		}
	}
	write, instructions := diff.WriteText, o.Accepted.Text(ids...)
	if format == "markdown" {
		write, instructions = diff.WriteMarkdown, o.Accepted.Markdown(ids...)
	}
	if err := write(w, r); err != nil || instructions == "" {
		return err
	}
	_, err := io.WriteString(w, "\n"+instructions)
	return err
}

// addSummary appends Markdown to the page of the job, if there is one. A failure is only a warning, because
// the annotations and the exit code still give the verdict.
func (c *commands) addSummary(title string, write func(io.Writer) error) {
	name := os.Getenv("GITHUB_STEP_SUMMARY")
	if name == "" {
		return
	}
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err == nil {
		_, err = io.WriteString(file, "\n### "+title+"\n\n") // the empty line ends what the step has written before
		err = errors.Join(err, write(file), file.Close())
	}
	if err != nil {
		c.add("warning", title, nil, "the verdict is not in the summary, because GITHUB_STEP_SUMMARY cannot be written: "+err.Error())
	}
}
