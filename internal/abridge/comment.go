package abridge

import (
	"fmt"
	"strings"
)

// commentSize is the most bytes of a [Comment]. GitHub refuses more than 65,536 characters, and a
// workflow may add some of its own.
const commentSize = 60_000

// Comment returns Markdown that fits into a comment on a pull request: some findings, and then tables
// folded under a title. What does not fit is cut from the end of each part, and the findings may take
// half of the room.
func Comment(findings, title string, tables ...string) string {
	comment := lines(findings, commentSize/2)
	if len(tables) == 0 {
		return comment
	}
	room := (commentSize - len(comment)) / len(tables)
	var shown []string
	for _, table := range tables {
		shown = append(shown, lines(table, room))
	}
	return fmt.Sprintf("%s\n<details><summary>%s</summary>\n\n%s\n</details>\n", comment, title, strings.Join(shown, "\n"))
}

// lines returns the whole lines of a text that fit into size bytes, and says how many it left out.
func lines(text string, size int) string {
	if len(text) <= size {
		return text
	}
	end := strings.LastIndexByte(text[:size], '\n') + 1
	return fmt.Sprintf("%s\n%d more lines are left out. `--format json` has them all.\n", text[:end], strings.Count(text[end:], "\n"))
}

// Last returns the items with the dispensable ones at the end, where [Comment] cuts.
func Last[T any](items []T, dispensable func(T) bool) []T {
	var first, last []T
	for _, item := range items {
		if dispensable(item) {
			last = append(last, item)
		} else {
			first = append(first, item)
		}
	}
	return append(first, last...)
}
