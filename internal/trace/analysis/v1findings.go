package analysis

import (
	"cmp"
	"slices"

	"github.com/msgpath/msgpath/internal/judge/event"
)

// v1Finding is a finding about the buffers of one family.
type v1Finding struct {
	Finding
	family *family
}

// tellPair returns the lines to name for two sites that worked on the same bytes. Two lines of
// one function tell more than the lines that call it.
func tellPair(a, b *v1Site) (Location, Location) {
	for i, j := a.caller, b.caller; i < len(a.frames) && j < len(b.frames); i, j = i+1, j+1 {
		f, g := a.frames[i], b.frames[j]
		if f.source == g.source {
			continue
		}
		if f.Function == g.Function && f.pkg == g.pkg && f.Own {
			return f.Location, g.Location
		}
		break
	}
	return a.call(), b.call()
}

// findings returns the work that the program could spare, the most expensive first, and
// last what happens within libraries.
func (t *v1File) findings() (all []v1Finding) {
	byFamily := make(map[*family]*findings)
	add := func(kind string, at, other *v1Site, times, sameGoroutine float64) {
		if at.family == nil || at.count == 0 {
			return
		}
		f := Finding{Kind: kind, Event: at.event, Codec: at.codec, At: at.call(), Library: at.library}
		if other != nil {
			f.Did, f.Library = other.event, at.library && other.library
			f.At, f.Other = tellPair(at, other)
		}
		if kind == OneField {
			f.Field = t.fields.of(at.frames)
		}
		if byFamily[at.family] == nil {
			byFamily[at.family] = &findings{index: make(map[Finding]int)}
		}
		share := times / at.family.buffers
		byFamily[at.family].add(f, share, share*at.bytes/at.count, share*at.time/at.count/1e9, sameGoroutine/at.family.buffers)
	}
	slices.SortStableFunc(t.repeats, func(a, b v1Repeat) int { return cmp.Compare(b.times, a.times) })
	first := make(map[*v1Site]*v1Site) // the site that usually did the work first; the order depends on scheduling
	for _, r := range t.repeats {
		if first[r.later] == nil {
			first[r.later] = r.earlier
		}
		if event.Of(r.later.event) == event.Encode {
			add(Reencoded, r.later, first[r.later], r.times, r.sameRoutine)
		} else {
			add(Repeated, r.later, first[r.later], r.times, r.sameRoutine)
		}
	}
	for _, c := range t.classes {
		encodes, other := 0.0, (*v1Site)(nil)
		var encode *v1Site
		for i, s := range c.sites {
			switch event.Of(s.event) {
			case event.Encode:
				encodes, encode = encodes+c.times[i], s
			case event.Hash, event.Sign, event.Verify:
				other = s
			default:
				encodes = 2 // something else was done with the bytes
			}
		}
		if encodes == 1 && other != nil {
			add(ForHash, encode, other, c.buffers, 0)
		}
	}
	for _, s := range t.sites {
		if event.Of(s.event) == event.Decode && t.fields.of(s.frames) != "" {
			add(OneField, s, nil, s.count, 0)
		}
	}

	for family, found := range byFamily { // in any order, because each becomes a run
		for _, f := range found.all {
			all = append(all, v1Finding{f, family})
		}
	}

	// What happens to few messages is no finding, and one needless encode is one finding.
	reencoded := make(map[Location]bool)
	for _, f := range all {
		reencoded[f.At] = reencoded[f.At] || f.Kind == Reencoded
	}
	all = slices.DeleteFunc(all, func(f v1Finding) bool {
		return f.Count < minEventsPerMessage || f.Kind == ForHash && reencoded[f.At]
	})
	for i, f := range all {
		all[i].SameGoroutine = f.SameGoroutine / f.Count
	}
	slices.SortStableFunc(all, func(a, b v1Finding) int { return compareFindings(a.Finding, b.Finding) })
	return all
}
