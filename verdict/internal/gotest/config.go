package gotest

import (
	"cmp"
	"fmt"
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
		line = goos // drop program output that precedes it on the same line
	}
	m := configLine.FindStringSubmatch(line)
	if m == nil {
		return
	}
	key, value := m[1], strings.TrimPrefix(line, m[0])
	b := &s.binary
	h := &s.partialHeader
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

// applyHeader assigns s.partialHeader to the current test binary. If that binary has already printed benchmarks, the
// header belongs to the next binary, so applyHeader first finishes the current one.
func (s *scanner) applyHeader() {
	b := &s.binary
	if b.isFromGoTest && b.header.goarch != "" && (b.pending.isPadded || b.hasDefiniteResult) {
		s.finishWithoutStatus()
	}
	b.header = s.partialHeader
	b.isFromGoTest = b.isFromGoTest || s.partialHeader.pkg != ""
}

// platform returns the goos and goarch of the results that b prints next, such as "linux/amd64", or "" if neither is
// known. After a whole header of go test, any later "goarch:" line is a log.
func (b *binaryOutput) platform() string {
	goos, goarch := b.config["goos"], b.config["goarch"]
	if b.header.pkg != "" || b.header.cpu != "" {
		goos, goarch = b.header.goos, b.header.goarch
	}
	return strings.Trim(goos+"/"+goarch, "/")
}

// checkOnePlatform returns an error if results come from several platforms. They would count as varying runs of one
// benchmark, so the costlier platform would hide a rise on the other.
func checkOnePlatform(results []Result) error {
	first := ""
	for _, r := range results {
		first = cmp.Or(first, r.platform)
		if r.platform != "" && r.platform != first {
			return fmt.Errorf("line %d: results of %s follow those of %s: keep each platform in a file of its own", r.Line, r.platform, first)
		}
	}
	return nil
}

// copyConfig copies the "key: value" lines of b into to, except pkg. A bare file, which has results but no other
// output of go test, has only configuration in such lines. In the output of go test they may be the program's logs,
// so copyConfig keeps only goos, goarch, cpu, a Go version and a commit hash.
func (b *binaryOutput) copyConfig(to map[string]string, isBareFile bool) {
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

// unitLine is not anchored, because a benchmark may print its Unit line on the line that go test began with its name.
var unitLine = regexp.MustCompile(`(?:^|\s)Unit\s+(\S+)(?:\s+\S+=\S+)*?\s+better=(higher|lower)(?:\s|$)`)

// scanUnit records whether higher or lower is better for a unit, from a line such as "Unit hit-ratio better=higher".
func (s *scanner) scanUnit(line string) {
	if !strings.Contains(line, "better=") {
		return
	}
	if m := unitLine.FindStringSubmatch(line); m != nil {
		s.out.Better[m[1]] = m[2]
	}
}
