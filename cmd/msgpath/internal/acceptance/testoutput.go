package acceptance

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
)

// A testOutput is what the tests of one package have printed, without the tests that passed or were skipped.
type testOutput struct{ events []testEvent }

func (o *testOutput) record(event testEvent) {
	switch event.Action {
	case "output":
		if !strings.HasPrefix(event.Output, "=== ") { // such as "=== RUN", which go test adds
			o.events = append(o.events, event)
		}
	case "pass", "skip":
		o.events = slices.DeleteFunc(o.events, func(kept testEvent) bool { return kept.Test == event.Test })
	}
}

func (o *testOutput) String() string {
	var text strings.Builder
	for _, event := range o.events {
		text.WriteString(event.Output)
	}
	return text.String()
}

// shownLines is how many lines are shown from each end of a long output. The cause of a crash comes before
// its stacks, and a failed assertion comes after its test's log.
const shownLines = 30

// abridge returns the ends of a long output, and the name of a new file that has all of it.
func abridge(output string) string {
	lines := slices.Collect(strings.Lines(output))
	omitted := len(lines) - 2*shownLines
	if omitted <= 1 {
		return output
	}
	name, err := save(output)
	if err != nil {
		return output
	}
	note := fmt.Sprintf("[%d more lines are in %s]\n", omitted, name)
	return strings.Join(slices.Replace(lines, shownLines, shownLines+omitted, note), "")
}

// save writes output to a new temporary file.
func save(output string) (name string, err error) {
	file, err := os.CreateTemp("", "msgpath-failure-*.txt")
	if err != nil {
		return "", err
	}
	_, err = file.WriteString(output)
	return file.Name(), errors.Join(err, file.Close())
}
