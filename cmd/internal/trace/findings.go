package trace

import (
	"cmp"
	"os"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/text/textfile"
	"github.com/msgpath/msgpath/internal/trace/analysis"
	"github.com/msgpath/msgpath/verdict"
)

// MarkAccepted sets Accepted in each finding whose id is listed in s.Accept, and copies the reason given there.
func (s Settings) MarkAccepted(findings []verdict.Finding) {
	for i, f := range findings {
		for _, a := range s.Accept {
			if slices.Equal(strings.Fields(a.Finding), strings.Fields(f.ID)) {
				findings[i].Accepted = true
				findings[i].Why = cmp.Or(a.Reason, findings[i].Why)
			}
		}
	}
}

// SourceLines returns the text of the source lines that a trace's findings name, keyed by the line's location. A trace
// in file format 3 or later contains these texts for the program's own code. Other lines are read from disk. They are
// left out if the file is missing, or if it has changed since the program started, because its lines may have moved.
func SourceLines(t *analysis.Trace) map[string]string {
	wanted := make(map[string]bool)
	texts := make(map[string]string)
	files := make(map[string][]string)
	for _, run := range t.Runs {
		for _, f := range run.Findings {
			wanted[f.At.Line], wanted[f.Other.Line] = true, true
		}
		for _, c := range run.Chains {
			for _, f := range c.Frames {
				if !wanted[f.Line] {
					continue
				}
				if text, recorded := t.Texts[f.Line]; recorded {
					texts[f.Line] = text
					continue
				}
				if _, tried := files[f.File]; !tried {
					files[f.File] = readUnchangedSource(f.File, t)
				}
				if lines := files[f.File]; 1 <= f.Number && f.Number <= len(lines) {
					texts[f.Line] = strings.TrimSpace(lines[f.Number-1])
				}
			}
		}
	}
	return texts
}

// readUnchangedSource returns the lines of a Go file, or nil if it is unreadable or was modified after t started.
func readUnchangedSource(name string, t *analysis.Trace) []string {
	info, err := os.Stat(name)
	if err != nil || !strings.HasSuffix(name, ".go") || !info.Mode().IsRegular() || info.ModTime().After(t.Start) {
		return nil
	}
	text, err := textfile.Read(name)
	if err != nil {
		return nil
	}
	return strings.Split(string(text), "\n")
}
