package gotest

import (
	"regexp"
	"strings"
)

// header is what a test binary prints before its first benchmark, in this order. The last two
// may be missing.
type header struct{ goos, goarch, pkg, cpu string }

var (
	goosLine   = regexp.MustCompile(`goos: \w+$`)
	configLine = regexp.MustCompile(`^(\p{Ll}[^\s\p{Lu}:]*):\s+`)
	goVersion  = regexp.MustCompile(`^(?:go|go version go|devel \D*)?\d`)
	commitHash = regexp.MustCompile(`^[0-9a-f]{7,64}\b`)
)

// scanConfig consumes a line of the form "key: value".
func (s *scanner) scanConfig(line string) {
	if goos := goosLine.FindString(line); goos != "" {
		line = goos // drop an unterminated log that precedes it
	}
	m := configLine.FindStringSubmatch(line)
	if m == nil {
		return
	}
	key, value := m[1], strings.TrimPrefix(line, m[0])
	b, h := &s.binary, &s.partialHeader
	switch {
	case key == "go" && !goVersion.MatchString(value): // a message of the go command
		return
	case key == "goos":
		*h = header{goos: value}
	case key == "goarch" && h.goos != "":
		h.goarch = value
		if b.header == (header{}) {
			b.header = *h
		}
	case key == "pkg" && h.goarch != "" && h.pkg == "":
		h.pkg = value
		s.applyHeader()
	case key == "cpu" && h.goarch != "" && h.cpu == "":
		h.cpu = value
		s.applyHeader()
	}
	if b.config == nil {
		b.config = make(map[string]string)
	}
	b.config[key] = value
}

// applyHeader makes the header read so far that of the current binary. A header that follows benchmarks belongs to
// the next binary, so applyHeader then finishes the current one first.
func (s *scanner) applyHeader() {
	b := &s.binary
	if b.isFromGoTest && b.header.goarch != "" && (b.pending.isPadded || b.hasCertainResult) {
		s.finishWithoutStatus()
	}
	b.header = s.partialHeader
	b.isFromGoTest = b.isFromGoTest || s.partialHeader.pkg != ""
}

// copyConfig copies the configuration of b into to. In a bare file, every "key: value" line is configuration.
// In the output of go test, such a line is taken for a log unless its position or its value shows otherwise.
func (b *binary) copyConfig(to map[string]string, isBareFile bool) {
	for key, value := range b.config {
		replacesHeader := b.header.goarch == "" && (key == "goos" || key == "goarch" || key == "cpu")
		if key != "pkg" && (isBareFile || replacesHeader || key == "go" || key == "commit" && commitHash.MatchString(value)) {
			to[key] = value
		}
	}
	for key, value := range map[string]string{"goos": b.header.goos, "goarch": b.header.goarch, "cpu": b.header.cpu} {
		if value != "" {
			to[key] = value
		}
	}
}

// unitLine is not anchored, because a benchmark may print the line right after go test has printed its name.
var unitLine = regexp.MustCompile(`(?:^|\s)Unit\s+(\S+)(?:\s+\S+=\S+)*?\s+better=(higher|lower)(?:\s|$)`)

// scanUnit notes the direction that a line such as "Unit hit-ratio better=higher" declares.
func (s *scanner) scanUnit(line string) {
	if !strings.Contains(line, "better=") {
		return
	}
	if m := unitLine.FindStringSubmatch(line); m != nil {
		s.out.Better[m[1]] = m[2]
	}
}
