// Package notes has a dot in the last element of its import path.
package notes

import (
	"github.com/msgpath/msgpath/cmd/msgpath/internal/provezero/testdata/split/sites"
	"github.com/msgpath/msgpath/cmd/msgpath/internal/provezero/testdata/split/state"
	"github.com/msgpath/msgpath/counters"
)

// Keep copies a note.
func Keep(n *state.Node, note string) []byte {
	if counters.Enabled {
		counters.Copy(n.Counts, sites.Keep, len(note))
	}
	return []byte(note)
}
