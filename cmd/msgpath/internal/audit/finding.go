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
	Function        string // the function that counts too little, or "" if none counts
	IsLostCounter   bool   // Calls are those of a counter that has got the Set of no node
}

// A Call is a line, followed by lines of its callers.
type Call []probe.Line

func newFinding(route probe.Route, key accountKey, a *account) Finding {
	onePass := float64(route.Messages * route.PayloadGrowth)
	f := Finding{
		Calls: mainCalls(a.charges), Route: route.Name, IsLostCounter: key.isLostCounter,
		Passes: float64(a.bytes) / onePass, Counted: float64(a.countedBytes) / onePass,
	}
	if key.function != nil {
		f.Function = key.function.name
	} else {
		f.Calls = f.Calls[:1] // they have the same line
	}
	return f
}

// mainCalls returns the calls of charges in the order of their lines, without those that work only on headers.
func mainCalls(charges []charge) (calls []Call) {
	bytesByCall := make(map[string]int)
	mostBytes := 0
	for _, c := range charges {
		bytesByCall[c.call.String()] += c.bytes
	}
	for _, bytes := range bytesByCall {
		mostBytes = max(mostBytes, bytes)
	}
	for _, c := range charges {
		if bytesByCall[c.call.String()] >= mostBytes/100 {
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
	if f.IsLostCounter {
		return fmt.Sprintf("%s: on the route %s, this counter gets a counters.Set of no node; pass the node's Set", where, f.Route)
	}
	passes := formatPasses(f.Passes) + " passes"
	if passes == "1 passes" {
		passes = "1 pass"
	}
	counted := "with no counter"
	if f.Function != "" {
		counted = fmt.Sprintf("but %s counts %s", f.Function, formatPasses(f.Counted))
	}
	return fmt.Sprintf("%s: %s over each payload on the route %s, %s", where, passes, f.Route, counted)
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
