package analysis

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence/event"
	"github.com/msgpath/msgpath/internal/evidence/rule"
	"github.com/msgpath/msgpath/internal/trace/recorder"
)

// notes are what the build and the instrumented packages say about a program.
type notes struct {
	build
	program, per    string
	start           int64 // Unix nanoseconds
	minBytes        float64
	roles           map[[2]string]string // of functions, by event and symbol: see ranks
	hashTypes       map[string]bool      // as example.org/x.Digest; they are fed in pieces
	generated       map[string]bool      // files, as example.org/relay/x.pb.go
	inlinable       map[string]bool      // symbols that would perhaps be inlined if they were not instrumented
	files           map[string]ownFile   // by the name that the compiler gave them
	fields          onlyFields
	added, untraced []string          // events
	wanted          []string          // added events that count only if they matched a function
	matched         map[string]string // those that did, with their package's path in place of main

	// The keys of roles and generated that format 3 lacked.
	rolesSinceFour     map[[2]string]bool
	generatedSinceFour map[string]bool

	imported, called map[string]bool        // by own code: packages, and names of functions
	candidates       map[string][]candidate // by package
}

// candidate is a function that looks like a codec's and is not covered.
type candidate struct {
	name, event string
	delegates   bool // its package also uses a covered codec of that kind
}

// ownFile is a source file of an own module.
type ownFile struct{ pkg, fingerprints string }

func newNotes() notes {
	return notes{
		build: newBuild(), roles: make(map[[2]string]string), generated: make(map[string]bool), fields: make(onlyFields),
		rolesSinceFour: make(map[[2]string]bool), generatedSinceFour: make(map[string]bool),
		hashTypes: make(map[string]bool), inlinable: make(map[string]bool), files: make(map[string]ownFile),
		matched: make(map[string]string), imported: make(map[string]bool), called: make(map[string]bool), candidates: make(map[string][]candidate),
	}
}

// parse reads the lines of one note, and skips those that it does not know.
func (n *notes) parse(text string) {
	text, buildInfo := strings.CutPrefix(text, "buildinfo\t")
	for line := range strings.Lines(text) {
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		for i := range fields {
			fields[i] = printable(fields[i])
		}
		if buildInfo {
			n.parseLine(fields)
			continue
		}
		switch fields = append(fields, "", "", "", ""); fields[0] {
		case "program":
			n.program = word(fields[1])
		case "per":
			n.per = fields[1]
		case "start":
			n.start, _ = strconv.ParseInt(fields[1], 10, 64) // only shown
		case "min":
			size, _ := strconv.Atoi(fields[1]) // only shown
			n.minBytes = float64(size)
		case "event":
			n.roles[[2]string{fields[1], fields[2]}] = fields[3]
			if event.Of(fields[1]) == event.Hash && fields[3] == recorder.RoleStream {
				n.hashTypes[typeOf(fields[2])] = true
			}
			if fields[4] == recorder.MarkSinceFour {
				n.rolesSinceFour[[2]string{fields[1], fields[2]}] = true
			}
		case "generated":
			n.generated[fields[1]] = true
			n.generatedSinceFour[fields[1]] = fields[2] == recorder.MarkSinceFour
		case "inlinable":
			n.inlinable[fields[1]] = true
		case "file":
			n.files[fields[1]] = ownFile{strings.TrimSuffix(fields[2], "_test"), fields[3]}
		case "only":
			n.fields[fields[1]] = fields[2]
		case "added":
			n.added = append(n.added, word(fields[1]))
		case "wanted":
			n.wanted = append(n.wanted, word(fields[1]))
		case "matched":
			n.matched[word(fields[1])] = word(fields[2])
		case "untraced":
			n.untraced = append(n.untraced, fields[1]+" "+fields[2])
		case "imports":
			n.imported[fields[1]] = true
		case "calls":
			n.called[fields[1]] = true
		case "codec":
			n.candidates[fields[1]] = append(n.candidates[fields[1]], candidate{fields[2], fields[3], fields[4] == "delegates"})
		}
	}
}

// mainPackage returns the program's import path. The build information of a command's test binary
// is that of the command, but only the main package that go test generates imports testdeps.
func (n *notes) mainPackage() string {
	if n.imported["testing/internal/testdeps"] && !strings.HasSuffix(n.command, ".test") {
		return n.command + ".test"
	}
	return n.command
}

// addedEvents divides the events from --event into those that are counted and those whose
// function the program lacks.
func (n *notes) addedEvents() (added, unmatched []string) {
	added = slices.Clone(n.added)
	for _, event := range n.wanted {
		if name, ok := n.matched[event]; ok {
			added = append(added, name)
		} else if !slices.Contains(unmatched, event) {
			unmatched = append(unmatched, event)
		}
	}
	return added, unmatched
}

// activity is what a trace shows of packages.
type activity struct {
	working map[string]bool    // they copy or allocate for the messages
	leadTo  map[[2]string]bool // by package or function, and event: they are in the call stack of one
}

func activityOf(runs []Run) activity {
	a := activity{make(map[string]bool), make(map[[2]string]bool)}
	for _, r := range runs {
		for _, c := range r.Chains {
			if c.Startup || c.Count < rare*float64(max(r.Messages, r.Estimated, 1)) {
				continue
			}
			if !c.isCost() {
				a.working[c.Frames[0].pkg] = true
			} else if f := c.Frames[c.allocator()]; !f.standard() {
				a.working[f.pkg] = true
			}
			for _, f := range c.Frames {
				a.leadTo[[2]string{f.pkg, c.Event}] = true
				a.leadTo[[2]string{f.Symbol, c.Event}] = true
			}
		}
	}
	return a
}

// addGaps records what the trace does not cover. Of the packages that look like codecs it names those
// that were seen at work on messages, and the dependencies that own code imports. One that may
// delegate to a covered codec is named only if it was seen at work and did not.
//
// A mere import is only a limitation of the report. It concerns a verdict if a run has counted no event,
// because that package may then be where the work is. So does a hash function that own code calls: it
// neither copies nor allocates, so it is never seen at work.
func (n *notes) addGaps(t *Trace, seen activity) {
	for _, what := range n.untraced {
		t.addUntraced(what)
	}
	for _, pkg := range slices.Sorted(maps.Keys(n.candidates)) {
		if !seen.working[pkg] && (!n.imported[pkg] || Frame{pkg: pkg}.standard()) {
			continue
		}
		if strings.HasPrefix(pkg, "crypto/") { // its hashes are covered, and it wraps them in interfaces
			continue
		}
		// Of each kind, the functions that own code calls by name, or else the first.
		var events []string
		callsHash := false
		for _, kind := range Events {
			all := slices.DeleteFunc(slices.Clone(n.candidates[pkg]), func(c candidate) bool {
				return !strings.HasPrefix(c.event, kind+"=") || c.delegates && (!seen.working[pkg] || seen.leadTo[[2]string{pkg, kind}])
			})
			chosen := slices.DeleteFunc(slices.Clone(all), func(c candidate) bool { return !n.called[c.name] && c.name != "Write" })
			if len(chosen) == 0 && !seen.leadTo[[2]string{pkg, kind}] {
				chosen = all[:min(1, len(all))]
			}
			// A function that leads to a counted method needs no event.
			chosen = slices.DeleteFunc(chosen, func(c candidate) bool { return seen.leadTo[[2]string{pkg + "." + c.name, kind}] })
			for _, c := range chosen[:min(3, len(chosen))] {
				events = append(events, "'"+c.event+"'")
				callsHash = callsHash || event.Of(kind) == event.Hash && n.called[c.name]
			}
		}
		if len(events) > 0 {
			// A verdict may come from a command without the flag, and a report never does.
			remedy := pkg + " looks like a codec. To count it, add "
			if seen.working[pkg] || callsHash || slices.ContainsFunc(t.Runs, Run.isSilent) {
				t.Untraced = append(t.Untraced, remedy+"to the events of msgpath-trace.yaml: "+strings.Join(events, ", "))
			}
			t.Limitations = append(t.Limitations, "Not traced: "+remedy+"--event "+strings.Join(events, " --event "))
		}
	}
}

// isSilent reports whether a valid run has no event on the bytes of its messages.
func (r Run) isSilent() bool {
	var sum rule.Amount
	for _, c := range r.Chains {
		if !c.Startup && !c.isCost() {
			sum = sum.Plus(c.total(), 1/float64(max(r.Messages, r.Estimated, 1)))
		}
	}
	return r.Invalid == "" && rule.IsNegligible(event.Copy, sum)
}

// decodes reports whether a decode was counted for the messages of a run.
func (r Run) decodes() bool {
	return slices.ContainsFunc(r.Chains, func(c Chain) bool { return c.kind() == event.Decode && !c.Startup })
}

// onlyFields has, by source line, the only field that is read of what the line decodes.
type onlyFields map[string]string

// of returns that field for a decode, "" if it is not known.
func (fields onlyFields) of(frames []Frame) string {
	for _, f := range frames {
		if field := fields[f.source]; field != "" {
			return field
		}
	}
	return ""
}
