package analysis

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/msgpath/msgpath/internal/judge/format"
)

// fewBuffers is the number of distinct buffers under which a family is the work of a start or
// of an end, and no messages.
const fewBuffers = 10

// manyBuffers is a number of distinct buffers that the recorder tells apart in any case.
const manyBuffers = 4096

// family is the call sites that worked on the same buffers, as one run.
type family struct {
	path           string
	sites          []*v1Site
	buffers, bytes float64   // distinct buffers, and the sum of their sizes
	own            float64   // bytes that own code worked on
	parts          []float64 // numbers of distinct buffers: of each way to the same lines, and of the ways together
}

// readV1 reads a trace of format 1. Its recorder knew buffers by their content. Call sites that
// ever saw the same buffer are one family, and the buffers of the family on which the program's
// own code works most are the messages.
func readV1(text []byte) (*Trace, error) {
	t, err := parseV1(text)
	if err != nil {
		return nil, err
	}
	trace := &Trace{Format: format.Trace1, Executable: t.program, Command: t.command, Start: time.Unix(0, int64(t.start)).UTC(), Build: t.settings, MinBytes: t.smallest}
	if t.lost > 0 {
		trace.Limitations = append(trace.Limitations, fmt.Sprintf("%.0f events were not recorded: there were too many call chains.", t.lost))
	}
	for _, what := range t.untraced {
		trace.addUntraced(what)
	}

	t.countAll()
	messages, others := t.families()
	if messages == nil {
		trace.Runs = []Run{{
			Scenario: t.program, Path: Messages, Counted: Events,
			Invalid: fmt.Sprintf("the program worked on fewer than %d different buffers of %.0f bytes or more: send it some messages", fewBuffers, t.smallest),
		}}
		return trace, nil
	}
	all := append([]*family{messages}, others...)
	for _, f := range all {
		trace.Runs = append(trace.Runs, Run{Scenario: t.program, Path: f.path, Counted: Events, Messages: int(f.buffers), Size: f.bytes / f.buffers, Chains: f.chains()})
	}
	trace.Runs[0].CPU, trace.Runs[0].Recording = t.cpu/1e9, t.cost/1e9
	shared := false
	for _, f := range t.findings() {
		run := &trace.Runs[slices.Index(all, f.family)]
		run.Findings = append(run.Findings, f.Finding)
		shared = shared || f.Kind == Repeated && f.SameGoroutine < 0.5
	}
	if shared {
		trace.Limitations = append(trace.Limitations, "Nodes that share a process look like one node that repeats their work.")
	}
	return trace, nil
}

// countAll makes up for buffers that the recorder left out. Of over manyBuffers it tells only a sample
// apart, while it counts all events.
func (t *v1File) countAll() {
	buffers, sampled := 0.0, make(map[*v1Site]float64) // events on the buffers in the sample
	for _, c := range t.classes {
		buffers += c.buffers
		for i, s := range c.sites {
			sampled[s] += c.buffers * c.times[i]
		}
	}
	if buffers < manyBuffers {
		return
	}
	missing := func(s *v1Site) float64 {
		if n := s.count / max(sampled[s], 1); math.Abs(n-1) < 0.1 {
			return n
		}
		return 1 // a buffer with many events is in the sample or is not: the others are not more or fewer for that
	}
	for i, c := range t.classes {
		n := missing(slices.MaxFunc(c.sites, func(a, b *v1Site) int { return cmp.Compare(sampled[a], sampled[b]) }))
		t.classes[i].buffers *= n
		t.classes[i].bytes *= n
	}
	for i, r := range t.repeats {
		t.repeats[i].times *= missing(r.later)
		t.repeats[i].sameRoutine *= missing(r.later)
	}
}

// families returns the messages, and other buffers on which the program works a lot. It
// returns nil if the program worked on none.
func (t *v1File) families() (messages *family, others []*family) {
	for _, s := range t.sites {
		s.findCaller()
	}
	seenByOwn := func(c bufferClass) bool {
		return slices.ContainsFunc(c.sites, func(s *v1Site) bool { return !s.library })
	}
	own, seen := 0.0, 0.0
	for _, c := range t.classes {
		seen += c.buffers
		if seenByOwn(c) {
			own += c.buffers
		}
	}
	if own < fewBuffers && seen >= fewBuffers { // where libraries do all work, they are what there is to see
		for _, s := range t.sites {
			s.library = false
		}
	}

	// 1. Join the sites that saw the same buffers. Buffers that only libraries saw, as the
	// frames of a connection, count where own code saw none.
	for _, c := range t.classes {
		for _, s := range c.sites[1:] {
			s.root().joined = c.sites[0].root()
		}
	}
	byRoot := make(map[*v1Site]*family)
	var all []*family
	for _, s := range t.sites {
		f := byRoot[s.root()]
		if f == nil {
			f = new(family)
			byRoot[s.root()], all = f, append(all, f)
		}
		f.sites = append(f.sites, s)
		if !s.library {
			f.own += s.bytes
		}
	}
	for _, c := range t.classes {
		f := byRoot[c.sites[0].root()]
		if f.own == 0 || seenByOwn(c) {
			f.buffers += c.buffers
			f.bytes += c.bytes
		}
	}

	// Two loops may bring different messages to the same lines. As many buffers are no others: they are
	// the same messages in another form, as a frame and the message in it.
	var joined []*family
	first := make(map[string]*family)
	for _, f := range all {
		if f.buffers = math.Round(f.buffers); f.buffers == 0 {
			continue
		}
		places := f.places()
		key := strings.Join(places, "\n")
		if same := first[key]; same != nil && len(places) > 1 && !slices.ContainsFunc(same.parts, f.asMany) {
			same.sites = append(same.sites, f.sites...)
			same.buffers, same.bytes, same.own = same.buffers+f.buffers, same.bytes+f.bytes, same.own+f.own
			same.parts = append(same.parts, f.buffers, same.buffers)
			continue
		}
		f.parts = []float64{f.buffers}
		first[key], joined = f, append(joined, f)
	}
	all = joined

	// 2. The messages are the family with most work of own code.
	slices.SortStableFunc(all, func(a, b *family) int {
		return cmp.Or(cmp.Compare(min(b.buffers, fewBuffers), min(a.buffers, fewBuffers)), cmp.Compare(b.own, a.own))
	})
	if len(all) == 0 || all[0].own == 0 || all[0].buffers < fewBuffers {
		return nil, nil
	}
	messages = all[0]
	messages.path = Messages

	// 3. As many buffers are another form of the messages, as their payloads. So are larger
	// ones that only libraries saw, as frames with several messages.
	byName := make(map[string]*family)
	for _, f := range all[1:] {
		largest := slices.MaxFunc(f.sites, func(a, b *v1Site) int { return cmp.Compare(a.ownBytes(), b.ownBytes()) })
		name := largest.frames[largest.caller].Function
		switch {
		case slices.ContainsFunc(messages.parts, f.asMany), f.own == 0 && f.bytes/f.buffers >= messages.bytes/messages.buffers:
			messages.sites = append(messages.sites, f.sites...)
		case byName[name] != nil:
			same := byName[name]
			same.sites = append(same.sites, f.sites...)
			if !f.asMany(same.buffers) {
				same.buffers, same.bytes = same.buffers+f.buffers, same.bytes+f.bytes
			}
		case f.buffers >= fewBuffers && f.own >= messages.own/20:
			f.path = name
			byName[name], others = f, append(others, f)
		}
	}
	for _, f := range append([]*family{messages}, others...) {
		for _, s := range f.sites {
			s.family = f
		}
	}
	return messages, others
}

// asMany reports whether the family has n distinct buffers, but for those at work when the trace
// began or ended.
func (f *family) asMany(n float64) bool { return math.Abs(f.buffers-n) <= max(1, n/100) }

// places returns the lines of own code that work on the buffers, with what they do.
func (f *family) places() (all []string) {
	for _, s := range f.sites {
		if !s.library {
			all = append(all, s.frames[s.caller].source+" "+s.event+" "+s.codec)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// root returns the site that stands for a family.
func (s *v1Site) root() *v1Site {
	for s.joined != s {
		s.joined = s.joined.joined // shortens the way for the next time
		s = s.joined
	}
	return s
}

func (s *v1Site) ownBytes() float64 {
	if s.library {
		return -1
	}
	return s.bytes
}

// findCaller finds the call site: the first frame in an own module. Where there is none, the
// event is a library's, and the call site is the first frame outside the package of the event
// and the standard library.
func (s *v1Site) findCaller() {
	for i, f := range s.frames {
		if i > 0 && f.Own {
			s.caller, s.library = i, false
			return
		}
		if s.caller == 0 && !f.isStandard() && f.pkg != s.frames[0].pkg {
			s.caller = i
		}
	}
	s.library = true
}

// chains returns the call chains of a family.
func (f *family) chains() (all []Chain) {
	type call struct{ function, event string }
	calls := make(map[call][]*v1Site)
	for _, s := range f.sites {
		at := call{s.frames[s.caller].Function, s.event}
		calls[at] = append(calls[at], s)
	}
	for _, sites := range calls {
		tellApart(sites, f.buffers)
	}
	for _, s := range f.sites {
		all = append(all, Chain{
			Event: s.event, Codec: s.codec, Count: s.count, Bytes: s.bytes, Seconds: s.time / 1e9, Frames: s.frames, Site: s.telling, Library: s.library,
		})
	}
	return all
}

// tellApart finds the line to name for each of some sites. Where more events happen at one
// line than there are messages, the line is in a function that others share, and their lines
// tell more.
func tellApart(sites []*v1Site, messages float64) {
	for _, s := range sites {
		s.telling = s.caller
	}
	var split func(sites []*v1Site)
	split = func(sites []*v1Site) {
		byLine := make(map[string][]*v1Site)
		for _, s := range sites {
			byLine[s.frames[s.telling].source] = append(byLine[s.frames[s.telling].source], s)
		}
		for _, shared := range byLine {
			count, at := 0.0, make([]int, len(shared))
			for i, s := range shared {
				count, at[i] = count+s.count, s.telling
			}
			// Go outwards until the callers differ.
			for moved := count > 1.05*messages && len(shared) > 1; moved; {
				callers := make(map[string]bool)
				for i, s := range shared {
					next := slices.IndexFunc(s.frames[at[i]+1:], func(f Frame) bool { return f.Own || s.library && !f.isStandard() })
					if next < 0 {
						moved = false
						break
					}
					at[i] += 1 + next
					callers[s.frames[at[i]].source] = true
				}
				if moved && len(callers) > 1 {
					for i, s := range shared {
						s.telling = at[i]
					}
					split(shared)
					break
				}
			}
		}
	}
	split(sites)
}

// call returns the line that is named for a site.
func (s *v1Site) call() Location { return s.frames[s.telling].Location }
