package acceptance

import (
	"errors"
	"os"
	"regexp"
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

// statusLine matches the lines in which go test reports an outcome, as opposed to the messages of a test.
var statusLine = regexp.MustCompile(`^\s*(--- FAIL: |FAIL\b|PASS$|exit status \d+$|$)`)

// maxMessageLength limits the characters that firstMessage returns, so that the report of a failure fits one screen.
const maxMessageLength = 200

// firstMessage returns the first message of a test or its subtests as one line, or "" if it printed none. A message
// includes the more deeply indented lines that follow it. If test is "", it returns the package's first message.
func (o *testOutput) firstMessage(test string) string {
	ofTest := testOutput{slices.DeleteFunc(slices.Clone(o.events), func(event testEvent) bool {
		topLevelTest, _, _ := strings.Cut(event.Test, "/")
		return test != "" && topLevelTest != test
	})}
	lines := strings.Split(ofTest.String(), "\n")
	first := slices.IndexFunc(lines, func(line string) bool { return !statusLine.MatchString(line) })
	if first < 0 {
		return ""
	}
	end := first + 1
	for end < len(lines) && indentOf(lines[end]) > indentOf(lines[first]) {
		end++
	}
	message := []rune(strings.Join(strings.Fields(strings.Join(lines[first:end], " ")), " "))
	if len(message) > maxMessageLength {
		return string(message[:maxMessageLength]) + "…"
	}
	return string(message)
}

func indentOf(line string) int { return len(line) - len(strings.TrimLeft(line, " \t")) }

// saveToTempFile writes output to a new temporary file.
func saveToTempFile(output string) (name string, err error) {
	file, err := os.CreateTemp("", "msgpath-failure-*.txt")
	if err != nil {
		return "", err
	}
	_, err = file.WriteString(output)
	return file.Name(), errors.Join(err, file.Close())
}
