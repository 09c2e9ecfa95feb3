package uncounted

import (
	"cmp"
	"encoding/json"
	"fmt"
	"go/types"
	"io"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/plural"
)

// A Report is what Examine found.
type Report struct {
	Version    int            `json:"version"`  // of this form: 1
	Packages   int            `json:"packages"` // examined
	Counts     int            `json:"counts"`   // counting calls in the module
	Events     map[string]int `json:"events"`   // seen in the packages, counted or not, by name
	Findings   []Finding      `json:"findings"`
	Exceptions []Exception    `json:"exceptions"`
}

// A Place is where something stands.
type Place struct {
	File   string `json:"file"` // relative to the module, with slashes
	Line   int    `json:"line"`
	Column int    `json:"column"` // in bytes, from 1
}

// String returns "file:line:column".
func (p Place) String() string { return fmt.Sprintf("%s:%d:%d", p.File, p.Line, p.Column) }

// A Finding is an event that nothing counts, or an exception that is wrong.
type Finding struct {
	Place
	Event      string   `json:"event"`                // "decode", "encode", "hash", "copy" or "exception"
	What       string   `json:"what,omitempty"`       // what is called
	In         string   `json:"in,omitempty"`         // the function around it
	CalledFrom []string `json:"calledFrom,omitempty"` // functions that mention that one
	Message    string   `json:"message"`              // all of it in a line

	pkg *types.Package
}

// wrongException is the Event of a finding about an exception.
const wrongException = "exception"

// IsWork reports whether f is an event that nothing counts.
func (f Finding) IsWork() bool { return f.Event != wrongException }

// An Exception is a comment that declares events as not to be counted.
type Exception struct {
	Place
	Reason string   `json:"reason"`
	Events []string `json:"events"` // those it is needed for
	Sites  int      `json:"sites"`  // how many of them
}

// newReport judges a program and reports on the packages in named.
func newReport(summaries []*summary, named map[string]bool) Report {
	r := Report{Version: 1, Events: make(map[string]int), Findings: []Finding{}, Exceptions: []Exception{}}
	p := join(summaries)
	r.Findings = append(r.Findings, slices.DeleteFunc(p.judge(), func(f Finding) bool { return !named[f.pkg.Path()] })...)
	for _, u := range p.units {
		r.Counts += len(u.counts)
		for _, s := range u.sites {
			if named[u.pkg.Path()] && p.isEvent(s) {
				r.Events[s.event.String()]++
			}
		}
	}
	for _, s := range summaries {
		if !named[s.pkg.Path()] {
			continue
		}
		r.Packages++
		for _, e := range s.exceptions {
			r.Exceptions = append(r.Exceptions, *e)
			wrong := func(when bool, message string) {
				if when {
					r.Findings = append(r.Findings, Finding{Place: e.Place, Event: wrongException, Message: message})
				}
			}
			wrong(e.Reason == "", "exception without a reason: say why the event is not counted")
			wrong(e.Sites == 0, "exception that covers nothing: remove it")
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

// Summary says how much was found in how much.
func (r Report) Summary() string {
	return plural.Of(len(r.Findings), "finding", "findings") + " in " + plural.Of(r.Packages, "package", "packages")
}

// Scope says in a few lines what was looked for, how much of it there is, and what
// cannot be seen.
func (r Report) Scope() string {
	return fmt.Sprintf(`Looked for work on messages, counted or not: decodes (%d seen), encodes (%d), hashes (%d), copies of payloads (%d).
Messages are protobuf types, types called …Message, …Msg, …Envelope or …Packet, and structs with bytes or text
called Payload, Data, Body or Content. Not seen: other messages; what other modules do inside; codecs and hashes
of libraries that vet does not know; a second event beside a counted one of the same kind in one function.
`, r.Events["decode"], r.Events["encode"], r.Events["hash"], r.Events["copy"])
}
