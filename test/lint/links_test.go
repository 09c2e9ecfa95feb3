package lint

import (
	"cmp"
	"fmt"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func isMarkdown(name string) bool { return strings.HasSuffix(name, ".md") }

var (
	codeSpan = regexp.MustCompile("`[^`]*`")
	link     = regexp.MustCompile(`\]\(<?([^)>\s]+)[^)]*\)|^ {0,3}\[[^\]^]+\]:\s+<?([^>\s]+)`)
)

// deadLinks returns an error for each relative link in text that leads neither to a tracked file nor to a directory
// with one. name is the file that contains text.
func deadLinks(name, text string, tracked []string) (errs []error) {
	fenced := false
	for i, line := range strings.Split(text, "\n") {
		if strings.HasPrefix(strings.TrimSpace(line), "```") {
			fenced = !fenced
		}
		if fenced {
			continue
		}
		for _, m := range link.FindAllStringSubmatch(codeSpan.ReplaceAllString(line, "code"), -1) {
			if err := checkLink(name, m[1]+m[2], tracked); err != nil {
				errs = append(errs, fmt.Errorf("%s:%d: %w", name, i+1, err))
			}
		}
	}
	return errs
}

func checkLink(name, target string, tracked []string) error {
	u, err := url.Parse(target)
	if err != nil {
		return fmt.Errorf("link: %w", err)
	}
	if u.IsAbs() || u.Host != "" || u.Path == "" {
		return nil
	}
	to := path.Join(path.Dir(name), u.Path)
	if !slices.ContainsFunc(tracked, func(f string) bool { return f == to || to == "." || strings.HasPrefix(f, to+"/") }) {
		return fmt.Errorf("link to %s: no such file in the tree", target)
	}
	return nil
}

// TestLinks checks the links of all Markdown files. In testdata it checks only README.md.
func TestLinks(t *testing.T) {
	files := tracked(t)
	numChecked := 0
	for _, name := range files {
		if !isMarkdown(name) || strings.Contains(name, "testdata/") && path.Base(name) != "README.md" {
			continue
		}
		data, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			t.Fatal(err)
		}
		numChecked++
		for _, err := range deadLinks(name, string(data), files) {
			t.Error(err)
		}
	}
	if numChecked == 0 {
		t.Error("no text was looked at")
	}
}

var (
	heading  = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notSlug  = regexp.MustCompile(`[^\pL\pN _-]`)
	testName = regexp.MustCompile("`(Test[A-Z]\\w*)`")
	testFunc = regexp.MustCompile(`(?m)^func (Test\w+)\(`)
)

// anchors returns the fragments that GitHub gives to the headings of a text.
func anchors(text string) (all []string) {
	for _, m := range heading.FindAllStringSubmatch(text, -1) {
		all = append(all, strings.ReplaceAll(notSlug.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	return all
}

// TestReferences checks that the headings and tests which the manual names exist.
func TestReferences(t *testing.T) {
	pages, tests := make(map[string]string), make(map[string]bool)
	for _, name := range tracked(t) {
		isPage := isMarkdown(name) && !strings.Contains(name, "testdata/")
		if !isPage && !strings.HasSuffix(name, "_test.go") {
			continue
		}
		data, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			t.Fatal(err)
		}
		if isPage {
			pages[name] = string(data)
		}
		for _, m := range testFunc.FindAllSubmatch(data, -1) {
			tests[string(m[1])] = true
		}
	}
	for name, text := range pages {
		for _, m := range link.FindAllStringSubmatch(text, -1) {
			file, fragment, _ := strings.Cut(m[1], "#")
			page, ok := pages[path.Join(path.Dir(name), cmp.Or(file, path.Base(name)))]
			if ok && fragment != "" && !slices.Contains(anchors(page), fragment) {
				t.Errorf("%s: link to %s: no such heading", name, m[1])
			}
		}
		for _, m := range testName.FindAllStringSubmatch(text, -1) {
			if !tests[m[1]] {
				t.Errorf("%s: there is no %s", name, m[1])
			}
		}
	}
}

func TestDeadLinks(t *testing.T) {
	files := []string{"README.md", "docs/a.md", "docs/decisions/1.md"}
	for _, tt := range []struct {
		name, text string
		want       int
	}{
		{"README.md", "[a](docs/a.md), [all](docs/decisions/), [here](#part), [web](https://example.org/x.md)", 0},
		{"README.md", "[b](docs/b.md) and [c](c.md)", 2},
		{"docs/a.md", "[up](../README.md#part) [one](decisions/1.md \"title\") [.](./)", 0},
		{"docs/a.md", "[one](docs/decisions/1.md)", 1},
		{"docs/a.md", "[out](../../x.md)", 1},
		{"docs/a.md", "[one]: decisions/1.md\n[two]: decisions/2.md", 1},
		{"docs/a.md", "```\n[x](x.md)\n```\n`[x](x.md)` [`code`](x.md)", 1},
	} {
		if errs := deadLinks(tt.name, tt.text, files); len(errs) != tt.want {
			t.Errorf("deadLinks(%s, %q) = %v, want %d", tt.name, tt.text, errs, tt.want)
		}
	}
}
