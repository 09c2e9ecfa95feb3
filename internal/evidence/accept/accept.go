package accept

import (
	"regexp"
	"strconv"
	"strings"
)

// A List describes the list accept of a settings file, which new entries must fit. Its zero value is a
// file without that key.
type List struct {
	Form   Form
	Indent int // of the dashes of a Block
}

// A Form is how a file writes the list.
type Form int

// Values of a Form.
const (
	Absent Form = iota
	Empty       // the key without entries
	Block       // entries that begin with a dash
	Flow        // entries between square brackets
)

// Instructions returns a sentence, and the lines of YAML that accept some findings once the user has filled
// in the reasons. Both are empty if there is no finding. YAML allows a key only once, so the lines have the
// key only if the file's entries do not stay.
func (l List) Instructions(ids ...string) (sentence string, entries []string) {
	if len(ids) == 0 {
		return "", nil
	}
	action, indent := "add this to msgpath-trace.yaml", "  "
	switch l.Form {
	case Absent:
		entries = []string{"accept:"}
	case Empty:
		action, entries = "replace the empty accept of msgpath-trace.yaml with this", []string{"accept:"}
	case Block:
		action, indent = "paste this below the entries of accept in msgpath-trace.yaml", strings.Repeat(" ", l.Indent)
	case Flow:
		action = "paste this after the [ of accept in msgpath-trace.yaml"
	}
	// A reason that was pasted would accept the finding without anybody having given one.
	for _, id := range ids {
		if l.Form == Flow {
			entries = append(entries, indent+"{finding: "+strconv.Quote(id)+`, reason: ""},`)
		} else {
			entries = append(entries, indent+"- "+Finding(id), indent+"  reason: # why this is correct")
		}
	}
	if len(ids) > 1 {
		return "To accept them, " + action + " and give the reasons:", entries
	}
	return "To accept it, " + action + " and give the reason:", entries
}

// Text returns the instructions for a terminal, or "". Nothing is added to the entries, so that they can be pasted.
func (l List) Text(ids ...string) string {
	sentence, entries := l.Instructions(ids...)
	if sentence == "" {
		return ""
	}
	return sentence + "\n" + strings.Join(entries, "\n") + "\n"
}

// Markdown returns the instructions as an item of a list, or "". The entries are an indented block, which
// no text can end.
func (l List) Markdown(ids ...string) string {
	sentence, entries := l.Instructions(ids...)
	if sentence == "" {
		return ""
	}
	return "- " + sentence + "\n\n      " + strings.Join(entries, "\n      ") + "\n\n"
}

var plainScalar = regexp.MustCompile(`^\pL[\pL\pN_ ./()*%-]*$`)

// Finding returns the line of YAML that names a finding in an entry.
func Finding(id string) string {
	if !plainScalar.MatchString(id) {
		id = strconv.Quote(id) // YAML has all of Go's escapes
	}
	return "finding: " + id
}
