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

// patterns capture the text that introduces a password, and the password. They accept malformed
// connection strings, which are the likeliest to appear in an error.
var patterns = []*regexp.Regexp{
	regexp.MustCompile(`(?s):/+([^:/]*:)(.+)@`),                                       // scheme://user:password@host
	regexp.MustCompile(`(?s)^(?:--[\w-]+=)?([\w.@%-]+:)([^/\\].*)@`),                  // user:password@host
	regexp.MustCompile(`://([^:/@\[]*:)(\d*[^\d/@?,][^/@]*)[^@]*$`),                   // the host was left out
	regexp.MustCompile(`(?is)((?:password|pwd)\s*=\s*)('(?:\\.|[^'])*'?|"[^"]*"?)`),   // quoted keyword value
	regexp.MustCompile(`(?is)((?:password|pwd)\s*=\s*)((?:\\.|.)+?)(?:\s+\w+\s*=|$)`), // keyword or URL parameter
}

// span locates a password, and the start of the text that introduces it.
type span struct{ lead, start, end int }

// passwords returns disjoint spans in order.
func passwords(arg string) (merged []span) {
	var all []span
	for _, pattern := range patterns {
		for _, m := range pattern.FindAllStringSubmatchIndex(arg, -1) {
			if arg[m[2]:m[3]] != "sqlite:" { // a file name may contain @
				all = append(all, span{m[2], m[4], m[5]})
			}
		}
	}
	slices.SortFunc(all, func(a, b span) int { return cmp.Compare(a.start, b.start) })
	for _, s := range all {
		if last := len(merged) - 1; last >= 0 && s.lead < merged[last].end {
			merged[last].end = max(merged[last].end, s.end)
		} else {
			merged = append(merged, s)
		}
	}
	return merged
}

// HasPassword reports whether an argument may contain a password.
func HasPassword(arg string) bool { return len(passwords(arg)) > 0 }

// Args returns a copy of a command line with its passwords masked.
func Args(args []string) []string {
	masked := slices.Clone(args)
	for i, arg := range args {
		for _, s := range slices.Backward(passwords(arg)) {
			masked[i] = masked[i][:s.start] + mask + masked[i][s.end:]
		}
	}
	return masked
}

// Text masks the passwords of args in text.
func Text(text string, args []string) string { return replacer(args).Replace(text) }

// Writer masks the passwords of args in each write to w. Messages must be written whole, as
// fmt and slog do.
func Writer(w io.Writer, args []string) io.Writer {
	if !slices.ContainsFunc(args, HasPassword) {
		return w
	}
	return writer{w, replacer(args)}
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

// replacer matches a password together with the text before it. Masking a password such as
// "postgres" wherever that word occurs would reveal it.
func replacer(args []string) *strings.Replacer {
	var pairs [][]string
	add := func(lead, secret string) {
		for _, form := range []string{lead + secret, path.Clean(lead + secret), strings.ToLower(lead + secret)} {
			quoted := quote(form)
			for _, old := range []string{form, quoted, quote(quoted), quoteJSON(form), quoteJSON(quoted)} {
				pairs = append(pairs, []string{old, lead + mask})
			}
		}
	}
	for _, arg := range args {
		for _, s := range passwords(arg) {
			lead, password := arg[s.lead:s.start], arg[s.start:s.end]
			add(lead, password)
			// Lists, paths and addresses are split before a part of them is rejected.
			for i, part := range strings.FieldsFunc(password, func(c rune) bool { return strings.ContainsRune(",/@", c) }) {
				if i == 0 {
					add(lead, part)
				} else if len(part) >= 3 {
					add("", part)
				}
			}
		}
	}
	slices.SortStableFunc(pairs, func(a, b []string) int { return len(b[0]) - len(a[0]) })
	return strings.NewReplacer(slices.Concat(pairs...)...)
}

func quote(s string) string {
	quoted := strconv.Quote(s)
	return quoted[1 : len(quoted)-1]
}

func quoteJSON(s string) string {
	var quoted strings.Builder
	out := json.NewEncoder(&quoted)
	out.SetEscapeHTML(false) // as slog
	_ = out.Encode(s)        // a string always encodes
	return strings.TrimSuffix(quoted.String()[1:], "\"\n")
}
