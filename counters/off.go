//go:build !msgpathcounters

package counters

// Enabled reports whether this build counts.
const Enabled = false

// A Site is a place in the code where messages are worked on. The zero Site is
// reported as "?".
type Site struct{}

// NewSite declares a site by its name, "package.site". It panics on a name of
// another form, a name declared before, and past 127 sites: all are mistakes
// in the declaring package's source. A build without the tag checks nothing.
func NewSite(name string) Site { return Site{} }

// Sites returns the names of all declared sites in ascending order.
func Sites() []string { return nil }

// Find returns the site of this name, and false if none is declared. A build
// without the tag knows none.
func Find(name string) (Site, bool) { return Site{}, false }

// A Set counts the work of one node. The zero Set counts nothing.
//
// It has functions instead of methods, because the linker keeps every exported method of
// a type that reflection could reach: each type inside a value that was ever put into an
// interface.
type Set struct{}

// New returns a Set for one node.
func New() Set { return Set{} }

// Decode counts one decode of n bytes at site.
func Decode(s Set, site Site, n int) {}

// Hash counts one message hash over n bytes of payload and meta at site.
func Hash(s Set, site Site, n int) {}

// IDHash counts one gossip message id over n bytes at site.
func IDHash(s Set, site Site, n int) {}

// IDHashShared subtracts n bytes from those of the gossip message ids at site, down to
// 0: a message hash uses the same pass over them, and counts them. It counts no event.
func IDHashShared(s Set, site Site, n int) {}

// Encode counts one encode to n bytes at site.
func Encode(s Set, site Site, n int) {}

// Copy counts one copy of n payload bytes at site.
func Copy(s Set, site Site, n int) {}

// Label gives the calling goroutine, and those it starts, the profiler labels site and
// node, until End. While [Labelling] is off it costs one atomic load. Call it as
//
//	if counters.Enabled {
//		defer counters.Label(set, site).End()
//	}
func Label(s Set, site Site) Labelled { return Labelled{} }

// Labelled is a stretch of work between [Label] and End. The zero Labelled has no
// labels.
type Labelled struct{}

// End removes all labels. They do not nest: an inner End removes the outer labels too.
func (Labelled) End() {}

// Name sets the value of the label node, which is "?" otherwise. A build without the tag
// ignores it.
func Name(s Set, name string) {}

// Labelling switches labels on, while a profile is taken, and off. It is off when a
// program starts.
func Labelling(on bool) {}

// Load returns the counts of each site that has any, ordered by name. It is exact once
// nothing counts any more; before, an event may be counted without its bytes.
func Load(s Set) []SiteCounts { return nil }

// Lines returns the source lines that caused events, by site and event. They are in the
// package that declared the site. Only the first 16 events of each kind are traced. A build
// that does not count returns nil.
func Lines(s Set) []SiteLines { return nil }
