package abridge

import "fmt"

const shown = 20

// List replaces the end of a long list with one item: its length in a format such as "%d more".
func List(items []string, more string) []string {
	if len(items) <= shown+1 {
		return items
	}
	return append(items[:shown:shown], fmt.Sprintf(more, len(items)-shown))
}
