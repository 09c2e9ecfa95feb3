package probe

import (
	"encoding/json/v2"
	"fmt"
	"io"
	"path"
	"reflect"
	"runtime"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/counters"
)

// A Route has the work that the probes have seen on one route.
type Route struct {
	Name          string
	Messages      int
	PayloadGrowth int // how much longer each payload was in the second run
	Work          []Work
}

// Work is what one call stack has done to payloads.
type Work struct {
	Kind Kind
	// IsLost is set for a counter whose Set belongs to no node of the route, such as the zero Set.
	IsLost bool `json:",omitzero"`
	// Stack begins with the line of the probe. A zero Line stands for one or more calls in libraries.
	Stack []Line
	Bytes int // negative if the second run has done less
}

// A Kind says whether Work is a pass or a counter.
type Kind string

// The kinds of Work.
const (
	Pass          Kind = "pass"
	Counted       Kind = "counted" // by a counter of hashes, encodes or copies
	CountedDecode Kind = "decode"
)

// A Line is a line of msgpath's source.
type Line struct {
	File   string // relative to the checkout, with slashes
	Number int
}

func (l Line) String() string { return fmt.Sprintf("%s:%d", l.File, l.Number) }

// A Run sends a route's messages with payloads of the given size. It returns the Sets of the route's nodes, once those
// have stopped.
type Run func(payloadSize int) []counters.Set

// Growth calls run with both payload sizes, and returns the work of the second call minus the work of the first. That
// leaves only the work on payloads. Nothing else may run probed code meanwhile.
func Growth(run Run, smallSize, largeSize int) (grown []Work) {
	type workKey struct {
		kind   Kind
		isLost bool
		stack  stack
	}
	bytes := make(map[workKey]int)
	add := func(payloadSize, sign int) {
		take()
		sets := run(payloadSize)
		for at, n := range take() {
			isLost := at.kind != Pass && !slices.Contains(sets, at.set)
			bytes[workKey{at.kind, isLost, at.stack}] += sign * n
		}
	}
	add(smallSize, -1)
	add(largeSize, 1)
	for key, n := range bytes {
		if n != 0 {
			grown = append(grown, Work{Kind: key.kind, IsLost: key.isLost, Stack: key.stack.lines(), Bytes: n})
		}
	}
	return grown
}

const ownDir = "internal/base/probe"

// In a call stack, the names of msgpath's functions start with module, and those of its files with root. A library's
// files may also start with root, if the module cache is inside the checkout.
var module, root = func() (string, string) {
	_, file, _, _ := runtime.Caller(0)
	return strings.TrimSuffix(reflect.TypeFor[Work]().PkgPath(), ownDir), strings.TrimSuffix(path.Dir(file), ownDir)
}()

// LineOf returns the line of f. isOwn is false if f is not in msgpath's source.
func LineOf(f runtime.Frame) (line Line, isOwn bool) {
	file, isUnderRoot := strings.CutPrefix(f.File, root)
	return Line{file, f.Line}, isUnderRoot && strings.HasPrefix(f.Function, module)
}

// lines returns s as described for Work.Stack. It leaves out the frames of this package.
func (s stack) lines() (lines []Line) {
	frames := runtime.CallersFrames(s[:])
	for more := true; more; {
		var f runtime.Frame
		f, more = frames.Next()
		line, isOwn := LineOf(f)
		switch {
		case isOwn && path.Dir(line.File) != ownDir:
			lines = append(lines, line)
		case !isOwn && len(lines) > 0 && lines[len(lines)-1] != Line{}:
			lines = append(lines, Line{})
		}
	}
	return lines
}

// routePrefix begins the line of a Route, in output that also has other lines.
const routePrefix = "probed route: "

// Print writes r as one line, for ReadRoutes.
func (r Route) Print(w io.Writer) error {
	text, err := json.Marshal(r)
	if err == nil {
		_, err = fmt.Fprintf(w, "\n%s%s\n", routePrefix, text)
	}
	return err
}

// ReadRoutes returns the routes that Route.Print has written to output, and the other lines.
func ReadRoutes(output string) (routes []Route, otherLines string, err error) {
	var other strings.Builder
	for line := range strings.Lines(output) {
		text, isRoute := strings.CutPrefix(line, routePrefix)
		if !isRoute {
			other.WriteString(line)
			continue
		}
		var r Route
		if err := json.Unmarshal([]byte(text), &r); err != nil {
			return nil, "", fmt.Errorf("probe: read route: %w", err)
		}
		routes = append(routes, r)
	}
	return routes, other.String(), nil
}
