package analysis

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/judge/event"
)

// dropWrappingHashes excludes the events of types that have the methods of a hash and pass their input on to another
// hash. The inner hashes count instead, so that a type that feeds two of them shows two events. Call it before any
// call of resolve.
func (f *file) dropWrappingHashes() {
	wrapping := make(map[string]bool) // by type
	for _, s := range f.stacks {
		if event.Of(s.label.event) != event.Hash {
			continue
		}
		for _, frame := range f.framesOf(s, &Chain{Event: s.label.event}) {
			symbol := plainSymbol(frame)
			if f.isHashByShape(s.label.event, symbol) && typeOf(symbol) != typeOf(s.label.symbol) {
				wrapping[typeOf(symbol)] = true
			}
		}
	}
	wraps := func(kind, symbol string) bool { return f.isHashByShape(kind, symbol) && wrapping[typeOf(symbol)] }
	for _, s := range f.stacks {
		s.isExcluded = wraps(s.label.event, s.label.symbol)
	}
	maps.DeleteFunc(f.notes.roles, func(key [2]string, _ string) bool { return wraps(key[0], key[1]) })
}

// isHashByShape reports whether symbol belongs to a type that tracing took for a hash because it has a hash's methods.
// Only trace format 4 counts such types, and that is all that this function checks. So it is also true for the hashes
// that instrument/events.txt lists as new in format 4, such as maphash.Bytes.
func (f *file) isHashByShape(kind, symbol string) bool {
	return event.Of(kind) == event.Hash && f.notes.rolesSinceFormat4[[2]string{kind, symbol}]
}

// copiesHashState reports whether a copy saves or restores the state of a hash, as a reused HMAC does twice for
// each message.
func (f *file) copiesHashState(c *Chain) bool {
	return c.isMemmove && slices.ContainsFunc(c.Frames, func(frame Frame) bool {
		symbol := plainSymbol(frame)
		switch path.Ext(symbol) {
		case ".MarshalBinary", ".AppendBinary", ".UnmarshalBinary":
			return f.notes.hashTypes[typeOf(symbol)]
		}
		return false
	})
}

var withoutPointer = strings.NewReplacer("(*", "", ")", "")

// typeOf returns example.org/x.T for example.org/x.(*T).M, and the package for a function.
func typeOf(symbol string) string {
	return withoutPointer.Replace(symbol[:max(0, strings.LastIndexByte(symbol, '.'))])
}
