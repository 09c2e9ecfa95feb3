package accept

import (
	"regexp"
	"strconv"
)

// Instructions returns a sentence, and the lines of YAML that accept some findings once the user has filled
// in the reasons. Both are empty if there is no finding.
func Instructions(ids ...string) (sentence string, entries []string) {
	if len(ids) == 0 {
		return "", nil
	}
	entries = []string{"accept:"}
	for _, id := range ids {
		// A reason that was pasted would accept the finding without anybody having given one.
		entries = append(entries, "  - "+Finding(id), "    reason: # why this is correct")
	}
	if len(ids) > 1 {
		return "To accept them, add this to msgpath-trace.yaml and give the reasons:", entries
	}
	return "To accept it, add this to msgpath-trace.yaml and give the reason:", entries
}

var plainScalar = regexp.MustCompile(`^\pL[\pL\pN_ ./()*%-]*$`)

// Finding returns the line of YAML that names a finding in an entry.
func Finding(id string) string {
	if !plainScalar.MatchString(id) {
		id = strconv.Quote(id) // YAML has all of Go's escapes
	}
	return "finding: " + id
}
