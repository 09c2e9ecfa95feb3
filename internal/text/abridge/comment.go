package abridge

import (
	"fmt"
	"strings"
)

// maxCommentBytes limits the size of a [Comment]. GitHub refuses a comment of more than 65,536 characters, and the CI
// workflow that posts the comment may add text to it.
const maxCommentBytes = 60_000

// Comment returns Markdown that fits into a comment on a pull request: the findings, and then the tables in a
// collapsed section with the given title. The findings may take half of the space, and the tables share the rest
// equally. Lines that do not fit are cut from the end of the findings and of each table.
func Comment(findings, title string, tables ...string) string {
	comment := truncateLines(findings, maxCommentBytes/2)
	if len(tables) == 0 {
		return comment
	}
	bytesPerTable := (maxCommentBytes - len(comment)) / len(tables)
	var shown []string
	for _, table := range tables {
		shown = append(shown, truncateLines(table, bytesPerTable))
	}
	return fmt.Sprintf("%s\n<details><summary>%s</summary>\n\n%s\n</details>\n", comment, title, strings.Join(shown, "\n"))
}

// truncateLines returns the leading lines of text that fit into maxBytes, and a note on how many lines are left out.
func truncateLines(text string, maxBytes int) string {
	if len(text) <= maxBytes {
		return text
	}
	end := strings.LastIndexByte(text[:maxBytes], '\n') + 1
	return fmt.Sprintf("%s\n%d more lines are left out. `--format json` has them all.\n", text[:end], strings.Count(text[end:], "\n"))
}

// Last returns items with the dispensable ones moved to the end, so that [Comment] cuts them off first.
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
