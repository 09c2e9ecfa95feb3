package uncounted

import (
	"cmp"
	"encoding/json"
	"fmt"
	"go/types"
	"io"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/text/plural"
)

// A Report is what Examine found. An event is a decode, encode, hash or copy of a message in the source.
type Report struct {
	Version    int            `json:"version"`  // version of the JSON format: 1
	Packages   int            `json:"packages"` // number of packages examined
	Counts     int            `json:"counts"`   // number of calls in the module that count an event
	Events     map[string]int `json:"events"`   // number of events in the packages, counted or not, by kind
	Findings   []Finding      `json:"findings"`
	Exceptions []Exception    `json:"exceptions"`
}

// A Place is a position in a source file.
type Place struct {
	File   string `json:"file"` // relative to the module, with slashes
	Line   int    `json:"line"`
	Column int    `json:"column"` // in bytes, from 1
}

// String returns "file:line:column".
func (p Place) String() string { return fmt.Sprintf("%s:%d:%d", p.File, p.Line, p.Column) }

// A Finding is an event that nothing counts, or an exception that has no reason or is not needed.
type Finding struct {
	Place
	Event      string   `json:"event"`                // "decode", "encode", "hash", "copy" or "exception"
	What       string   `json:"what,omitempty"`       // the call or conversion that is reported
	In         string   `json:"in,omitempty"`         // the function or variable that contains the event
	CalledFrom []string `json:"calledFrom,omitempty"` // functions that call In or use it as a value
	Message    string   `json:"message"`              // the whole finding in one line

	pkg *types.Package
}

// wrongException is the value of Finding.Event for an exception that has no reason or is not needed.
const wrongException = "exception"

// IsWork reports whether f is an event that nothing counts.
func (f Finding) IsWork() bool { return f.Event != wrongException }

// An Exception is a comment that declares that events need no counter: //msgpath:uncounted, or a //msgpath:pass that
// covers an event.
type Exception struct {
	Place
	Reason string   `json:"reason"`
	Events []string `json:"events"` // the kinds of event that need the exception
	Sites  int      `json:"sites"`  // the number of places in the source that need the exception
}

// newReport analyses all summaries, and reports on the packages whose import paths are in wanted.
func newReport(summaries []*summary, wanted map[string]bool) Report {
	r := Report{Version: 1, Events: make(map[string]int), Findings: []Finding{}, Exceptions: []Exception{}}
	p := newProgram(summaries)
	r.Findings = append(r.Findings,
		slices.DeleteFunc(p.findUncounted(), func(f Finding) bool { return !wanted[f.pkg.Path()] })...)
	for _, u := range p.units {
		r.Counts += len(u.counterCalls)
		for _, s := range u.sites {
			if wanted[u.pkg.Path()] && p.isEvent(s) {
				r.Events[s.event.String()]++
			}
		}
	}
	for _, s := range summaries {
		if !wanted[s.pkg.Path()] {
			continue
		}
		r.Packages++
		for _, d := range s.declarations {
			if d.Sites > 0 {
				r.Exceptions = append(r.Exceptions, *d)
			}
		}
		for _, e := range s.exceptions {
			r.Exceptions = append(r.Exceptions, *e)
			reportIf := func(isWrong bool, message string) {
				if isWrong {
					r.Findings = append(r.Findings, Finding{Place: e.Place, Event: wrongException, Message: message})
				}
			}
			reportIf(e.Reason == "", "exception without a reason: say why the event is not counted")
			reportIf(e.Sites == 0, "exception that covers nothing: remove it")
		}
	}
	slices.SortFunc(r.Findings, func(a, b Finding) int {
		return cmp.Or(a.compare(b.Place), cmp.Compare(a.Message, b.Message))
	})
	slices.SortFunc(r.Exceptions, func(a, b Exception) int { return a.compare(b.Place) })
	return r
}

func (p Place) compare(q Place) int {
	return cmp.Or(cmp.Compare(p.File, q.File), cmp.Compare(p.Line, q.Line), cmp.Compare(p.Column, q.Column))
}

// WriteText writes each finding as a line "file:line:column: message".
func (r Report) WriteText(w io.Writer) error {
	var text strings.Builder
	for _, f := range r.Findings {
		fmt.Fprintf(&text, "%v: %s\n", f.Place, f.Message)
	}
	_, err := io.WriteString(w, text.String())
	return err
}

// WriteExceptions writes each exception as a line with its reason and the events
// that need it.
func (r Report) WriteExceptions(w io.Writer) error {
	var text strings.Builder
	for _, e := range r.Exceptions {
		fmt.Fprintf(&text, "%v: %s (%s at %s)\n", e.Place, cmp.Or(e.Reason, "no reason"),
			cmp.Or(strings.Join(e.Events, ", "), "nothing"), plural.Of(e.Sites, "site", "sites"))
	}
	_, err := io.WriteString(w, text.String())
	return err
}

// WriteJSON writes r as one JSON document.
func (r Report) WriteJSON(w io.Writer) error {
	enc := json.NewEncoder(w)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "\t")
	return enc.Encode(r)
}

// Summary returns the numbers of findings and packages, as in "2 findings in 5 packages".
func (r Report) Summary() string {
	return plural.Of(len(r.Findings), "finding", "findings") + " in " + plural.Of(r.Packages, "package", "packages")
}

// Scope describes in a few lines what the analysis looked for, how many events it saw, and what it
// cannot see.
func (r Report) Scope() string {
	return fmt.Sprintf(`Looked for work on messages, counted or not: decodes (%d seen), encodes (%d), hashes (%d), copies of payloads (%d).
Messages are protobuf types, types called …Message, …Msg, …Envelope or …Packet, and structs with bytes or text
called Payload, Data, Body or Content. Not seen: other messages; what other modules do inside; codecs and hashes
of libraries that vet does not know; a second event beside a counted one of the same kind in one function.
`, r.Events["decode"], r.Events["encode"], r.Events["hash"], r.Events["copy"])
}
