package check

import (
	"fmt"
	"regexp"
	"strings"
)

// A pattern selects benchmarks as the flag -bench of go test does. It has alternatives, each of
// which has an expression for each level of a name.
type pattern [][]*regexp.Regexp

// parsePattern splits text at each | and / that is outside of brackets and parentheses.
func parsePattern(text string) (pattern, error) {
	p := pattern{nil}
	start, brackets, parentheses := 0, 0, 0
	for i := 0; i <= len(text); i++ {
		end := i == len(text)
		switch {
		case end || (text[i] == '/' || text[i] == '|') && brackets == 0 && parentheses == 0:
			level, err := regexp.Compile(strings.ReplaceAll(text[start:i], " ", "_")) // as b.Run changes a name
			if err != nil {
				return nil, fmt.Errorf("--bench %s: %w", text, err)
			}
			p[len(p)-1], start = append(p[len(p)-1], level), i+1
			if !end && text[i] == '|' {
				p = append(p, nil)
			}
		case text[i] == '\\' && i+1 < len(text):
			i++
		case text[i] == '[':
			brackets++
		case text[i] == ']':
			brackets = max(0, brackets-1)
		case text[i] == '(' && brackets == 0:
			parentheses++
		case text[i] == ')' && brackets == 0:
			parentheses--
		}
	}
	return p, nil
}

// within returns the -bench pattern for what p selects of one top-level benchmark, or "" if it
// selects nothing.
func (p pattern) within(function string) string {
	var alternatives []string
	for _, levels := range p {
		if levels[0].MatchString(function) {
			text := exactly(function)
			for _, level := range levels[1:] {
				text += "/" + level.String()
			}
			alternatives = append(alternatives, text)
		}
	}
	return strings.Join(alternatives, "|")
}

// selects reports whether go test would report the benchmark with a full name.
func (p pattern) selects(name string) bool {
	parts := strings.Split(name, "/")
	for _, levels := range p {
		matches := len(levels) <= len(parts)
		for i := 0; matches && i < len(levels); i++ {
			matches = levels[i].MatchString(parts[i])
		}
		if matches {
			return true
		}
	}
	return false
}

// exactly returns the -bench pattern for one full name.
func exactly(name string) string {
	return "^" + strings.ReplaceAll(regexp.QuoteMeta(name), "/", "$/^") + "$"
}
