package check

import (
	"fmt"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/verdict/diff"
)

// remarks are what a check adds to the result of its comparison. None of them changes the exit code.
type remarks struct {
	caveats []string // for the headline
	notes   []string
	about   map[string][]string // names that follow a note
	routine []string            // the notes that need no action
}

func (r *remarks) caveat(format string, args ...any) {
	r.caveats = append(r.caveats, fmt.Sprintf(format, args...))
}

func (r *remarks) note(format string, args ...any) {
	if note := fmt.Sprintf(format, args...); !slices.Contains(r.notes, note) {
		r.notes = append(r.notes, note)
	}
}

// noteAbout adds a name to a note that lists all that it applies to.
func (r *remarks) noteAbout(note, name string) {
	r.note("%s", note)
	if r.about == nil {
		r.about = make(map[string][]string)
	}
	if !slices.Contains(r.about[note], name) {
		r.about[note] = append(r.about[note], name)
	}
}

// noteRoutine is noteAbout for what needs no action.
func (r *remarks) noteRoutine(note, name string) {
	r.noteAbout(note, name)
	r.routine = append(r.routine, note)
}

// addTo adds the remarks to a result, and returns those of its notes that are routine.
func (r *remarks) addTo(result *diff.Result) (routine []string) {
	result.Caveats = append(result.Caveats, r.caveats...)
	for _, note := range r.notes {
		text := note
		if names := r.about[note]; len(names) > 0 {
			text += ": " + some(names)
		}
		result.Notes = append(result.Notes, text)
		if slices.Contains(r.routine, note) {
			routine = append(routine, text)
		}
	}
	result.Verdict = result.Headline()[0].Verdict
	return routine
}

// some lists the first of some names, and the number of the others.
func some(names []string) string {
	const shown = 10
	if len(names) > shown+1 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}
