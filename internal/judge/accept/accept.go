package accept

import (
	"regexp"
	"strconv"
	"strings"
)

// A List describes how msgpath-trace.yaml formats the list under the key "accept", so that suggested entries can be
// formatted the same way. The zero value stands for a file without that key.
type List struct {
	Form   Form
	Indent int // number of spaces before the dashes of a Block
}

// A Form is the YAML style of the list.
type Form int

// Values of a Form.
const (
	Absent Form = iota // the file lacks the key
	Empty              // the key has no entries
	Block              // each entry begins with a dash
	Flow               // the entries stand between square brackets
)

// Instructions tells the user how to accept the findings with the given ids. It returns a sentence that says what to
// do, and the lines of YAML to paste, in which the user must fill in the reasons. Both are empty if ids is. YAML allows
// a key only once, so the lines include the key "accept" only if the file lacks it or has it without entries.
func (l List) Instructions(ids ...string) (sentence string, entries []string) {
	if len(ids) == 0 {
		return "", nil
	}
	action := "add this to msgpath-trace.yaml"
	indent := "  "
	switch l.Form {
	case Absent:
		entries = []string{"accept:"}
	case Empty:
		action = "replace the empty accept of msgpath-trace.yaml with this"
		entries = []string{"accept:"}
	case Block:
		action = "paste this below the entries of accept in msgpath-trace.yaml"
		indent = strings.Repeat(" ", l.Indent)
	case Flow:
		action = "paste this after the [ of accept in msgpath-trace.yaml"
	}
	// The reasons are left empty. A ready-made reason would accept the finding although nobody has given one.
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

// Text returns the instructions for a terminal, or "" if ids is empty. The entries get no prefix, so that they can
// be pasted.
func (l List) Text(ids ...string) string {
	sentence, entries := l.Instructions(ids...)
	if sentence == "" {
		return ""
	}
	return sentence + "\n" + strings.Join(entries, "\n") + "\n"
}

// Markdown returns the instructions as an item of a Markdown list, or "" if ids is empty. The entries are in an
// indented code block, because text in an entry could end a fenced one.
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
