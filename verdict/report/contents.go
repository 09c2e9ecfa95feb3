package report

import "strconv"

// contents has a link to each section below the verdict. The template adds a section when it writes that section, so no
// link can lead to a section that the page lacks.
type contents struct{ Links []link }

// Add adds a link with the given text, and returns it. The caller gives the link's ID to the section's heading.
func (c *contents) Add(text string) link {
	l := link{Text: text, ID: "section-" + strconv.Itoa(len(c.Links)+1)}
	c.Links = append(c.Links, l)
	return l
}
