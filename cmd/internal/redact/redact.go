package redact

import (
	"cmp"
	"encoding/json"
	"io"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const mask = "xxxxx" // as in url.URL.Redacted

// patterns each capture two groups: a prefix that introduces a password, such as "user:" or "password=", and the
// password. They accept malformed connection strings, which are the likeliest to appear in an error.
var patterns = []*regexp.Regexp{
	regexp.MustCompile(`(?s):/+([^:/]*:)(.+)@`),                                       // scheme://user:password@host
	regexp.MustCompile(`(?s)^(?:--[\w-]+=)?([\w.@%-]+:)([^/\\].*)@`),                  // user:password@host
	regexp.MustCompile(`://([^:/@\[]*:)(\d*[^\d/@?,][^/@]*)[^@]*$`),                   // scheme://user:password only
	regexp.MustCompile(`(?is)((?:password|pwd)\s*=\s*)('(?:\\.|[^'])*'?|"[^"]*"?)`),   // quoted keyword value
	regexp.MustCompile(`(?is)((?:password|pwd)\s*=\s*)((?:\\.|.)+?)(?:\s+\w+\s*=|$)`), // keyword or URL parameter
}

// A span locates a password in an argument: arg[start:end] is the password, and arg[prefixStart:start] introduces it.
type span struct{ prefixStart, start, end int }

// findPasswords returns the spans of the passwords in arg, in order. It merges spans that overlap.
func findPasswords(arg string) (merged []span) {
	var all []span
	for _, pattern := range patterns {
		for _, m := range pattern.FindAllStringSubmatchIndex(arg, -1) {
			if arg[m[2]:m[3]] != "sqlite:" { // sqlite:a@b names a file, and has no password
				all = append(all, span{m[2], m[4], m[5]})
			}
		}
	}
	slices.SortFunc(all, func(a, b span) int { return cmp.Compare(a.start, b.start) })
	for _, s := range all {
		if last := len(merged) - 1; last >= 0 && s.prefixStart < merged[last].end {
			merged[last].end = max(merged[last].end, s.end)
		} else {
			merged = append(merged, s)
		}
	}
	return merged
}

// HasPassword reports whether an argument may contain a password.
func HasPassword(arg string) bool { return len(findPasswords(arg)) > 0 }

// Args returns a copy of a command line with its passwords masked.
func Args(args []string) []string {
	masked := slices.Clone(args)
	for i, arg := range args {
		for _, s := range slices.Backward(findPasswords(arg)) {
			masked[i] = masked[i][:s.start] + mask + masked[i][s.end:]
		}
	}
	return masked
}

// Text returns text with the passwords that occur in args masked.
func Text(text string, args []string) string { return newReplacer(args).Replace(text) }

// Writer returns a writer that masks the passwords that occur in args, and writes the result to w. It misses a password
// that is split over two writes, so each message must be written in one call, as fmt and slog do.
func Writer(w io.Writer, args []string) io.Writer {
	if !slices.ContainsFunc(args, HasPassword) {
		return w
	}
	return writer{w, newReplacer(args)}
}

type writer struct {
	to       io.Writer
	replacer *strings.Replacer
}

func (w writer) Write(p []byte) (int, error) {
	if _, err := io.WriteString(w.to, w.replacer.Replace(string(p))); err != nil {
		return 0, err
	}
	return len(p), nil
}

// newReplacer returns a Replacer that masks the passwords in args. It matches a password together with its prefix, such
// as "user:". If the password is "postgres", masking that word everywhere in the output would give the password away.
func newReplacer(args []string) *strings.Replacer {
	var pairs [][]string
	addPairs := func(prefix, secret string) {
		for _, form := range []string{prefix + secret, path.Clean(prefix + secret), strings.ToLower(prefix + secret)} {
			escaped := escapeGo(form)
			for _, old := range []string{form, escaped, escapeGo(escaped), escapeJSON(form), escapeJSON(escaped)} {
				pairs = append(pairs, []string{old, prefix + mask})
			}
		}
	}
	for _, arg := range args {
		for _, s := range findPasswords(arg) {
			prefix, password := arg[s.prefixStart:s.start], arg[s.start:s.end]
			addPairs(prefix, password)
			// A parser of lists, paths or addresses may split the password, and quote only one part in its error.
			for i, part := range strings.FieldsFunc(password, func(c rune) bool { return strings.ContainsRune(",/@", c) }) {
				if i == 0 {
					addPairs(prefix, part)
				} else if len(part) >= 3 {
					addPairs("", part)
				}
			}
		}
	}
	slices.SortStableFunc(pairs, func(a, b []string) int { return len(b[0]) - len(a[0]) })
	return strings.NewReplacer(slices.Concat(pairs...)...)
}

// escapeGo returns s as it appears between the quotes of a Go string literal.
func escapeGo(s string) string {
	quoted := strconv.Quote(s)
	return quoted[1 : len(quoted)-1]
}

// escapeJSON returns s as it appears between the quotes of a JSON string.
func escapeJSON(s string) string {
	var quoted strings.Builder
	out := json.NewEncoder(&quoted)
	out.SetEscapeHTML(false) // as slog's JSON handler does
	_ = out.Encode(s)        // a string always encodes
	return strings.TrimSuffix(quoted.String()[1:], "\"\n")
}
