// Package counters counts decodes, hashes, encodes and copies, in builds with the
// tag msgpathcounters. Package counterstest reports them in tests and benchmarks.
//
// Make a [Set] for each node with [New]. Declare a [Site], which is a named place in the code, with [NewSite].
// Next to the work that you want to count, call a counting function such as [Decode]. Read the counts with [Load].
//
// Five kinds of events are counted, each at a Site and with a number of bytes: decode, message hash,
// gossip id hash (computing a gossipsub message id), encode and copy. Under the build tag
// msgpathcounters a Set points at the counts of one node. In every other
// build a Set and a Site are empty structs and the functions do nothing: a
// field of type Set takes no space, a call compiles to no instruction, and the
// names of the sites are not in the binary.
//
// The package measures no time, samples nothing, and has no global count: two nodes in one
// process have two Sets. The zero Set counts nothing, in both builds. A Set is safe for
// concurrent use.
//
// Follow these rules when you add counting to a package. Each comes from reading the compiled machine code:
//
//   - put a field of type Set or Site first in a struct, never last: Go pads a
//     trailing field of no size so that its address stays inside the object;
//   - guard each call with "if counters.Enabled"; an unguarded call can leave a
//     nil check or reorder nearby instructions;
//   - declare each Site once, in a package-level variable.
//
// Such a declaration looks like this:
//
//	var siteValidator = counters.NewSite("relay.validator")
//
// In a build without the tag, there are no counts and [Load] returns nil.
// Report the counts of such a build as "n/a", never as 0.
package counters

// Counts holds how often each event happened and how many bytes it processed.
type Counts struct {
	Decodes       uint64 `json:"decodes"`       // decodes of a wire message
	DecodedBytes  uint64 `json:"decodedBytes"`  // encoded size of the decoded messages
	Hashes        uint64 `json:"hashes"`        // message hashes
	HashedBytes   uint64 `json:"hashedBytes"`   // bytes of the payload and meta fields that were hashed
	IDHashes      uint64 `json:"idHashes"`      // computations of a gossipsub message id
	IDHashedBytes uint64 `json:"idHashedBytes"` // bytes hashed for those ids, minus what IDHashShared subtracted
	Encodes       uint64 `json:"encodes"`       // encodes to a wire message
	EncodedBytes  uint64 `json:"encodedBytes"`
	Copies        uint64 `json:"copies"` // copies of a payload made by the project's own code
	CopiedBytes   uint64 `json:"copiedBytes"`
}

// Add returns the sum of c and d.
func (c Counts) Add(d Counts) Counts {
	c.Decodes += d.Decodes
	c.DecodedBytes += d.DecodedBytes
	c.Hashes += d.Hashes
	c.HashedBytes += d.HashedBytes
	c.IDHashes += d.IDHashes
	c.IDHashedBytes += d.IDHashedBytes
	c.Encodes += d.Encodes
	c.EncodedBytes += d.EncodedBytes
	c.Copies += d.Copies
	c.CopiedBytes += d.CopiedBytes
	return c
}

// Sub returns c minus d. Both are readings of one Set, and d is the earlier one. The result's
// IDHashedBytes is 0 if IDHashShared subtracted more bytes than were added between the readings.
func (c Counts) Sub(d Counts) Counts {
	c.Decodes -= d.Decodes
	c.DecodedBytes -= d.DecodedBytes
	c.Hashes -= d.Hashes
	c.HashedBytes -= d.HashedBytes
	c.IDHashes -= d.IDHashes
	c.IDHashedBytes -= min(c.IDHashedBytes, d.IDHashedBytes)
	c.Encodes -= d.Encodes
	c.EncodedBytes -= d.EncodedBytes
	c.Copies -= d.Copies
	c.CopiedBytes -= d.CopiedBytes
	return c
}

// SiteCounts holds the counts of one site.
type SiteCounts struct {
	Site string `json:"site"` // "package.site"
	Counts
}

// SiteLines are the source lines that caused one kind of event at a site.
type SiteLines struct {
	Site  string   `json:"site"`  // "package.site"
	Event string   `json:"event"` // "decode", "hash", "id_hash", "encode" or "copy"
	At    []string `json:"at"`    // "import/path/file.go:12", ascending
}

// Total returns the sum over sites.
func Total(sites []SiteCounts) (sum Counts) {
	for _, s := range sites {
		sum = sum.Add(s.Counts)
	}
	return sum
}

// Since returns now minus before, site by site. Both are results of [Load] for one Set.
// Sites without a new event are left out.
func Since(before, now []SiteCounts) []SiteCounts {
	earlier := make(map[string]Counts, len(before))
	for _, s := range before {
		earlier[s.Site] = s.Counts
	}
	var delta []SiteCounts
	for _, s := range now {
		if d := s.Sub(earlier[s.Site]); d != (Counts{}) {
			delta = append(delta, SiteCounts{Site: s.Site, Counts: d})
		}
	}
	return delta
}
