package audit

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/msgpath/msgpath/internal/base/probe"
)

// A Finding is work on payloads that is neither counted nor declared.
type Finding struct {
	Calls []Call // where the work is done; at least one
	Route string

	// Passes and Counted are per message, for all nodes of the route together.
	Passes, Counted float64

	account accountKey // what should have covered the passes
}

// A Call is a line, followed by lines of its callers.
type Call []probe.Line

func newFinding(route probe.Route, key accountKey, a *account) Finding {
	onePass := float64(route.Messages * route.PayloadGrowth)
	f := Finding{
		Calls: mainCalls(a), Route: route.Name, account: key,
		Passes: float64(a.bytes) / onePass, Counted: float64(a.coveredBytes) / onePass,
	}
	if key.kind == ofLine || key.kind == ofLostCounter {
		f.Calls = f.Calls[:1] // all begin with the same line
	}
	return f
}

// mainCalls returns the calls of a in the order of their lines, without those that work only on headers.
func mainCalls(a *account) (calls []Call) {
	bytes, most := a.bytesByCall()
	for _, c := range a.charges {
		if bytes[c.call.String()] >= most/100 {
			calls = append(calls, c.call)
		}
	}
	slices.SortFunc(calls, func(a, b Call) int { return slices.CompareFunc(a, b, compareLines) })
	return slices.CompactFunc(calls, slices.Equal)
}

func compareLines(a, b probe.Line) int {
	return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Number, b.Number))
}

// String returns the finding as one line.
func (f Finding) String() string {
	where := join(f.Calls, " and ")
	if f.account.kind == ofLostCounter {
		return fmt.Sprintf("%s: on the route %s, this counter gets a counters.Set of no node; pass the node's Set", where, f.Route)
	}
	passes := formatPasses(f.Passes) + " passes"
	if passes == "1 passes" {
		passes = "1 pass"
	}
	cause := "with no counter"
	switch f.account.kind {
	case ofFunction:
		cause = fmt.Sprintf("but %s counts %s", f.account.function.name, formatPasses(f.Counted))
	case ofDeclaration:
		cause = fmt.Sprintf("but the declaration at %s covers only one line", f.account.line)
	}
	return fmt.Sprintf("%s: %s over each payload on the route %s, %s", where, passes, f.Route, cause)
}

// formatPasses rounds n to two decimals, and leaves out trailing zeros.
func formatPasses(n float64) string {
	return strings.TrimSuffix(strings.TrimRight(strconv.FormatFloat(max(n, 0), 'f', 2, 64), "0"), ".")
}

// String returns a text such as "a.go:1 (from b.go:2, c.go:3)".
func (c Call) String() string {
	if len(c) == 1 {
		return c[0].String()
	}
	return fmt.Sprintf("%s (from %s)", c[0], join(c[1:], ", "))
}

func join[T fmt.Stringer](list []T, separator string) string {
	var texts []string
	for _, element := range list {
		texts = append(texts, element.String())
	}
	return strings.Join(texts, separator)
}
