package sharing

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
)

var (
	ruleNames   = map[rule]string{copyRule: "copyRule", ownRule: "ownRule", hazardRule: "hazardRule", contractRule: "contractRule"}
	hazardNames = map[hazardKind]string{
		hazardReleased: "released", hazardRefilled: "refilled", hazardScratch: "scratch", hazardLent: "lent",
	}
)

// String lists the flows of bytes before and after the change, with the rules that they match. The package comment
// has an example.
func (x *comparison) String() string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	list := func(side string, v *version) {
		for _, w := range v.flows {
			fmt.Fprintf(table, "%s\tline %d\t%s\t-> %s", side, v.lineOf(w.at()), cmp.Or(w.origin, "private"), w.sink)
			if w.hazardKind != noHazard {
				fmt.Fprint(table, ", ", hazardNames[w.hazardKind])
			}
			if w.hasOtherHolder {
				fmt.Fprint(table, ", held twice")
			}
			for _, m := range x.matches {
				if slices.Equal(m.path, w.path) {
					fmt.Fprint(table, "\t", ruleNames[m.rule])
				}
			}
			fmt.Fprintln(table)
		}
	}
	list("before", x.before)
	list("after", x.after)
	table.Flush()
	return text.String()
}
