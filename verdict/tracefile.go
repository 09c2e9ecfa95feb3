package verdict

import (
	"bytes"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// traceHead begins the files that a program writes which msgpath trace has built. Package
// internal/tool/trace has the recorder.
const traceHead = "msgpath trace "

// traceFile is a trace as it was written, before messages are found in it.
type traceFile struct {
	program  string
	build    map[string]string // settings of the go command, as GOOS
	modules  map[string]bool   // by path: whether it is the user's own
	main     string            // path of the main module
	command  string            // import path of the main package
	replaced string            // the module that a line => is about
	start    float64           // nanoseconds, as all times here
	cpu      float64
	cost     float64
	smallest float64 // buffer that was recorded, in bytes
	lost     float64
	sites    []*traceSite
	classes  []bufferClass
	repeats  []traceRepeat
	fields   map[string]string // the only field that is read of what a source line decodes
	untraced []string
}

// traceSite is one event at the end of one call chain.
type traceSite struct {
	event, codec       string
	count, bytes, time float64
	frames             []traceFrame // from the function of the event outwards
	library            bool         // no frame is in an own module
	caller             int          // frame of the call site
	telling            int          // frame that tells this chain from others with the same call site
	joined             *traceSite   // another site that saw the same buffers, or the site itself
	family             *traceFamily // nil for work at the start or the end of the program
}

// traceFrame is one function of a call chain.
type traceFrame struct {
	function string // as relay.(*topic).validate
	pkg      string // import path
	line     string // as relay/validate.go:86, without the path of the main module
	source   string // as example.org/relay/validate.go:86
	own      bool   // in an own module
}

// bufferClass is a number of distinct buffers that the same sites worked on as often.
type bufferClass struct {
	buffers, bytes float64
	sites          []*traceSite
	times          []float64
}

// traceRepeat is work that a site did on bytes for which another site had done it before.
type traceRepeat struct {
	earlier, later            *traceSite
	times, bytes, sameRoutine float64
}

// traceFields is how many fields a line has at least, its name included.
var traceFields = map[string]int{
	"program": 2, "build": 2, "start": 2, "wall": 2, "cpu": 2, "cost": 2, "min": 2, "site": 7,
	"buffers": 4, "again": 6, "only": 3, "untraced": 2, "lost": 2,
}

// parseTrace reads a trace. The recorder writes the line "lost" last, so that a file without
// it has been cut off.
func parseTrace(text []byte) (*traceFile, error) {
	t := &traceFile{build: make(map[string]string), modules: make(map[string]bool), fields: make(map[string]string)}
	sites, lines, number := make(map[string]*traceSite), 0, 0
	last, whole := "", bytes.HasSuffix(text, []byte("\n"))
	for line := range strings.Lines(string(text)) {
		number++
		fields := strings.Split(strings.TrimRight(line, "\r\n"), "\t")
		if number == 1 {
			if line = strings.TrimRight(line, "\r\n"); line != traceHead+"1" {
				return nil, fmt.Errorf("line 1: %.40q is a trace of another version, and this msgpath reads %q", line, traceHead+"1")
			}
			continue
		}
		if fields[0] == "" && len(fields) == 1 {
			continue
		}
		if err := t.parseLine(fields, sites); err != nil {
			if lines = bytes.Count(text, []byte("\n")); number > lines && !whole {
				err = errors.New("the file ends within this line")
			}
			return nil, fmt.Errorf("line %d: %w", number, err)
		}
		last = fields[0]
	}
	if last != "lost" || !whole {
		return nil, fmt.Errorf("line %d: the file ends here, and a whole trace ends with the line \"lost\"", number)
	}
	if t.program == "" {
		return nil, errors.New("line 2: the name of the program is missing")
	}
	return t, nil
}

// parseLine reads one fact of a trace.
func (t *traceFile) parseLine(fields []string, sites map[string]*traceSite) error {
	name := fields[0]
	if strings.ContainsFunc(strings.Join(fields, ""), func(c rune) bool { return !unicode.IsPrint(c) }) {
		return fmt.Errorf("%.40q has a character that cannot be printed", name)
	}
	if least := traceFields[name]; least == 0 || len(fields) < least {
		return fmt.Errorf("%.40q with %d fields is no line of a trace", name, len(fields))
	}
	var errs []error
	number := func(text string) float64 {
		v, err := strconv.ParseUint(text, 10, 63)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: want a number, not %.40q", name, text))
		}
		return float64(v)
	}
	site := func(id string) *traceSite {
		if sites[id] == nil {
			errs = append(errs, fmt.Errorf("%s: there is no site %.40q", name, id))
		}
		return sites[id]
	}
	switch name {
	case "program":
		t.program = strings.Join(strings.Fields(fields[1]), "-") // a word, as all names in a record
	case "build":
		t.parseBuild(fields[1:])
	case "start":
		t.start = number(fields[1])
	case "cpu":
		t.cpu = number(fields[1])
	case "cost":
		t.cost = number(fields[1])
	case "min":
		t.smallest = number(fields[1])
	case "lost":
		t.lost = number(fields[1])
	case "untraced":
		t.untraced = append(t.untraced, strings.Join(fields[1:], " "))
	case "only":
		t.fields[fields[1]] = fields[2]
	case "site":
		event, codec, _ := strings.Cut(fields[2], " ")
		if !slices.Contains(TraceEvents, event) {
			return fmt.Errorf("site: the event is %.40q, want one of %s", event, strings.Join(TraceEvents, ", "))
		}
		if sites[fields[1]] != nil {
			return fmt.Errorf("site: %.40q is there twice", fields[1])
		}
		s := &traceSite{event: event, codec: codec, count: number(fields[3]), bytes: number(fields[4]), time: number(fields[5])}
		s.joined = s
		for _, text := range fields[6:min(len(fields), 106)] {
			frame, err := t.parseFrame(text)
			s.frames, errs = append(s.frames, frame), append(errs, err)
		}
		sites[fields[1]], t.sites = s, append(t.sites, s)
	case "buffers":
		c := bufferClass{buffers: number(fields[1]), bytes: number(fields[2])}
		for _, visit := range fields[3:] {
			id, times, _ := strings.Cut(visit, ":")
			c.sites, c.times = append(c.sites, site(id)), append(c.times, number(times))
		}
		t.classes = append(t.classes, c)
	case "again":
		t.repeats = append(t.repeats, traceRepeat{site(fields[1]), site(fields[2]), number(fields[3]), number(fields[4]), number(fields[5])})
	}
	return errors.Join(errs...)
}

// parseBuild reads a line of the build information that each Go program carries. Own modules
// are the main module and those that stand in a folder beside it.
func (t *traceFile) parseBuild(fields []string) {
	get := func(i int) string { return slices.Concat(fields, []string{"", "", ""})[i] }
	switch fields[0] {
	case "path":
		t.command = get(1)
	case "mod":
		t.main, t.modules[get(1)] = get(1), true
	case "dep":
		t.modules[get(1)] = get(2) == "(devel)" || get(2) == ""
		t.replaced = get(1) // by the next line, if it begins with =>
	case "=>":
		t.modules[t.replaced] = get(2) == "(devel)" || get(2) == ""
	case "build":
		name, value, _ := strings.Cut(get(1), "=")
		t.build[name] = value
	}
}

var (
	functionLiteral = regexp.MustCompile(`(\.(func|gowrap|deferwrap)?\d+|-range\d+|-fm)+$`)
	escaped         = regexp.MustCompile(`%[0-9a-f]{2}`)
)

// unescape returns a name as it stands in the source: the linker writes the dot of the
// package gopkg.in/yaml.v3 as %2e.
func unescape(name string) string {
	return escaped.ReplaceAllStringFunc(name, func(code string) string {
		c, _ := strconv.ParseUint(code[1:], 16, 8) // the pattern has two digits
		return string([]byte{byte(c)})
	})
}

// parseFrame reads "example.org/relay.(*Topic).validate /src/relay/validate.go:86". A
// function literal belongs to the function that has it.
func (t *traceFile) parseFrame(text string) (f traceFrame, err error) {
	name, file, _ := strings.Cut(text, " ")
	last := strings.LastIndexByte(name, '/') + 1
	pkg, _, _ := strings.Cut(name[last:], ".")
	f = traceFrame{function: unescape(functionLiteral.ReplaceAllString(name[last:], "")), pkg: strings.TrimSuffix(unescape(name[:last]+pkg), "_test")}
	if i := strings.LastIndex(f.function, ".(*"); i > len(pkg) { // a literal of the last method, which was inlined into the first
		f.function = unescape(pkg) + f.function[i:]
	}
	if f.function == "" || noWord(f.function) || !strings.Contains(file, ":") {
		return f, fmt.Errorf("site: want a function and its source line, as relay.New /src/relay/new.go:12, not %.80q", text)
	}
	if f.pkg == "main" || f.pkg == "command-line-arguments" {
		f.own, f.pkg = true, t.command
	}
	module := f.pkg // or a parent folder
	for _, known := t.modules[module]; !known && module != ""; _, known = t.modules[module] {
		module = module[:max(0, strings.LastIndexByte(module, '/'))]
	}
	if module != "" {
		f.own = t.modules[module]
	}
	f.source = path.Join(f.pkg, file[strings.LastIndexAny(file, `/\`)+1:])
	f.line = strings.TrimPrefix(f.source, "command-line-arguments/") // of go run FILE
	if module != "" && module == t.main {
		f.line = strings.TrimPrefix(strings.TrimPrefix(f.source, module), "/")
	}
	return f, nil
}

// standard reports whether the frame is in the standard library.
func (f traceFrame) standard() bool {
	first, _, _ := strings.Cut(f.pkg, "/")
	return !f.own && !strings.Contains(first, ".")
}
