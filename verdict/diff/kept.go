package diff

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/msgpath/msgpath/internal/judge/event"
	"github.com/msgpath/msgpath/verdict"
)

// keptRemedy ends the sentence of a rise. It is part of that sentence, so that each output with the rise has it.
const keptRemedy = "a kept slice of a message keeps its whole buffer, so clone the part that you keep, " +
	"or run make lock for an intended cache"

// keptCauses returns one cause for the routes that keep more payloads in memory, and one for those that keep fewer. It
// ignores all other changes. One holder shows on several routes with different amounts, so the amounts do not tell
// causes apart.
func keptCauses(changes []Change) (causes []Cause) {
	for _, isBetter := range []bool{false, true} {
		places := slices.DeleteFunc(slices.Clone(changes), func(c Change) bool { return !c.IsKept() || c.fell() != isBetter })
		if len(places) > 0 {
			causes = append(causes, Cause{Better: isBetter, Sites: []string{"-"}, Places: places})
		}
	}
	return causes
}

// keptSentence describes a result of keptCauses. It names every route, because no line is known.
func (c Cause) keptSentence() string {
	var amounts []float64
	var routes []string
	for _, p := range c.Places {
		amounts = append(amounts, math.Abs(p.After-p.Before))
		routes = append(routes, p.route())
	}
	metric := event.Copy.CountMetric()
	amount := cmp.Or(verdict.FormatRange(metric, amounts), verdict.FormatValue(metric, amounts[0]))
	payloads := "payloads"
	if amount == "1" {
		payloads = "payload"
	}
	where := "the route " + routes[0]
	if len(routes) > 1 {
		where = "the routes " + list(routes)
	}
	if c.Better {
		return fmt.Sprintf("the code keeps %s fewer %s in memory for each message, on %s", amount, payloads, where)
	}
	return fmt.Sprintf("the code keeps %s more %s in memory for each message, on %s; %s", amount, payloads, where, keptRemedy)
}
