package instrument

import (
	"bytes"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
)

// link runs the linker, and passes the recorder's settings as -X flags. They include notes, which are lines of text
// that go into every trace of the program.
func (c *invocation) link() error {
	if c.Mode == Idle {
		return c.run(append([]string{"-X=os." + injectedPrefix + "Idle=1"}, c.args...))
	}
	importConfig, err := os.ReadFile(c.flag("-importcfg")) // lists the program's packages
	if err != nil {
		return err
	}
	if !bytes.Contains(importConfig, []byte("\npackagefile os=")) {
		fmt.Fprintln(os.Stderr, "msgpath trace: this program writes no trace, because it does not have package os")
	}
	notes := ""
	if c.Per != "" {
		notes = "per\t" + c.Per + "\n"
	}
	events, _ := parseEvents(c.Events) // readConfig has validated c
	for _, e := range events[:len(c.Events)] {
		if e.isRequired() { // the analysis reports a "wanted" event for which no package has a "matched" note
			notes += "wanted\t" + e.String() + "\n"
		} else {
			notes += "added\t" + e.String() + "\n"
		}
	}
	settings := []string{"-X=os." + injectedPrefix + "LinkNotes=" + notes}
	if c.MinBytes > 0 {
		settings = append(settings, fmt.Sprint("-X=os."+injectedPrefix+"MinBytes=", c.MinBytes))
	}
	if err := c.run(append(settings, c.args...)); err != nil || c.Per == "" {
		return err
	}
	return c.checkPer()
}

// perNotePattern finds, in the linked program, the names of the functions that --per has matched.
var perNotePattern = regexp.MustCompile(perMark + `\t([\w./~()*+-]+)\n`)

// checkPer fails the build unless --per names exactly one function of the program. A test binary may
// lack the function, because there each iteration of a benchmark counts as a message.
func (c *invocation) checkPer() error {
	program, err := os.ReadFile(c.flag("-o"))
	if err != nil {
		return err
	}
	var found []string
	for _, m := range perNotePattern.FindAllSubmatch(program, -1) {
		found = append(found, string(m[1]))
	}
	slices.Sort(found)
	found = slices.Compact(found)
	switch {
	case len(found) > 1:
		return fmt.Errorf("--per %s is ambiguous: write one of %s", c.Per, strings.Join(found, ", "))
	case len(found) == 0 && !strings.HasSuffix(c.pkg, ".test"):
		return fmt.Errorf("--per %s: %s has no such function: write it as main.handle or relay.(*Topic).validate; a function literal cannot be named", c.Per, c.pkg)
	}
	return nil
}
