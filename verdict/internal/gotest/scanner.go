package gotest

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// Reasons why results are invalid.
const (
	failed          = "the test binary failed"
	benchmarkFailed = "the benchmark failed"
	aborted         = "the benchmark stopped without a result (a panic, or b.Skip after its first round)"
	cutOff          = "the output of go test ends without PASS or ok (killed, truncated or filtered)"
	truncated       = "the last line is truncated"
)

// scanner reads the output of consecutive test binaries.
type scanner struct {
	out       *Output
	pkg       string // known from -json events
	binary    binary
	header    header // being read
	logIndent int    // of the message of b.Log being read, or 0
	reported  bool   // a failure
	err       error
}

// binary is what one test binary has printed so far. Whether a line was a log is often clear
// only at the end: "panic: x" was one if PASS follows.
type binary struct {
	header  header
	config  map[string]string // every line of the form "key: value"
	results []Result
	pending pending

	started  bool // go test printed this, so it must end with PASS or ok
	passed   bool
	measured bool // a result that cannot be a log

	crash      string   // a sign of death since the last PASS
	failure    string   // stands unless the go command says ok
	benchmarks []string // that failed

	malformed error // a corrupt result
	stray     error // corrupt in a file of bare results, a log in the output of go test
}

// Patterns with a tab are not anchored: a log without a final newline may precede them.
var (
	testLog     = regexp.MustCompile(`    \S+\.go:\d+:\s`)
	packageOK   = regexp.MustCompile(`(?:ok  \t|^ok\s+)\S+\s+(?:[\d.]+s|\(cached\))`)
	packageFail = regexp.MustCompile(`(?:FAIL\t|^FAIL +)(\S+)\s+(?:[\d.]+s$|\[(\w+ failed)\])`)
	testFail    = regexp.MustCompile(`--- FAIL: (Benchmark|Test|Example|Fuzz)(\S*)`)
)

// crashes are how the runtime, the go command and shells report a death, by line prefix.
var crashes = []struct{ prefix, reason string }{
	{"panic: test timed out", "the test binary timed out"},
	{"*** Test killed", "the test binary timed out"},
	{"panic: ", "the test binary panicked"},
	{"fatal error: ", "the test binary crashed"},
	{"SIGSEGV: ", "the test binary crashed"},
	{"SIGABRT: ", "the test binary crashed"},
	{"SIGQUIT: ", "the test binary was killed"},
	{"signal: ", "the test binary was killed"},
	{"exit status ", failed},
}

// scan consumes one line, with its newline if it has one.
func (s *scanner) scan(number int, raw string) {
	line := strings.TrimSpace(raw)
	if line == "" || s.isTestLog(raw) {
		return
	}
	if !strings.HasSuffix(raw, "\n") && s.binary.isTruncated(line) {
		s.binary.failure = truncated
		return
	}
	s.scanUnit(line)
	line = s.scanResult(number, raw)
	if line != "" && !s.scanStatus(line) {
		s.scanConfig(line)
	}
}

// isTestLog recognizes messages of b.Log, whose further lines are indented by four more spaces.
func (s *scanner) isTestLog(raw string) bool {
	indent := len(raw) - len(strings.TrimLeft(raw, " "))
	if s.logIndent > 0 && indent >= s.logIndent+4 {
		return true
	}
	s.logIndent = 0
	at := testLog.FindStringIndex(raw)
	if at == nil {
		return false
	}
	if at[0] > indent { // after an unterminated log
		s.logIndent = indent + 4
		return false
	}
	s.logIndent = indent
	return true
}

// scanStatus reports true for a line that says how a test or a binary ended.
func (s *scanner) scanStatus(line string) bool {
	b := &s.binary
	switch {
	case line == "PASS":
		b.passed, b.crash = true, ""
	case line == "FAIL":
		b.failure = cmp.Or(b.failure, failed)
	case line == "Killed" || line == "Terminated":
		b.crash = "the test binary was killed"
	case strings.HasPrefix(line, "=== RUN "):
		b.started = true
	case strings.Contains(line, "ok") && packageOK.MatchString(line):
		s.pass()
	case strings.Contains(line, "FAIL") && packageFail.MatchString(line):
		m := packageFail.FindStringSubmatch(line)
		s.fail(m[1], m[2])
	case testFail.MatchString(line):
		if m := testFail.FindStringSubmatch(line); m[1] == "Benchmark" {
			b.benchmarks, b.pending = append(b.benchmarks, m[2]), pending{}
		} else {
			b.failure = m[1] + m[2] + " failed"
		}
	default:
		for _, crash := range crashes {
			if strings.HasPrefix(line, crash.prefix) {
				b.crash = cmp.Or(b.crash, crash.reason)
				return true
			}
		}
		return false
	}
	return true
}

// pass ends a binary that the go command saw exit with 0.
func (s *scanner) pass() {
	s.binary.passed = true
	s.finish("", "")
}

// fail ends a binary that the go command saw fail, at a stage such as "build failed" if known.
func (s *scanner) fail(pkg, stage string) {
	if stage != "" {
		stage = "the " + stage
	}
	s.binary.started = true
	s.finish(pkg, cmp.Or(stage, s.binary.crash, s.binary.failure, failed))
}

// close ends a binary about which the go command said nothing.
func (s *scanner) close() {
	b := &s.binary
	reason := cmp.Or(b.crash, b.failure)
	switch {
	case reason == failed && s.reported && len(b.results) == 0:
		reason = "" // go test repeats FAIL after the last package
	case !b.passed && (b.started || b.pending.padded || b.header.goarch != "" && len(b.results) == 0):
		reason = cmp.Or(reason, cutOff)
	}
	s.finish("", reason)
}

// finish moves the results of the current binary to the output.
func (s *scanner) finish(pkg, reason string) {
	b := s.binary
	s.binary = binary{}
	pkg = cmp.Or(b.header.pkg, s.pkg, pkg)
	bare := !b.started && !b.passed
	if !bare || len(s.out.Results) > 0 {
		b.results, b.stray = slices.DeleteFunc(b.results, func(r Result) bool { return r.doubtful }), nil
	}
	if len(b.benchmarks) > 0 { // even after ok: a failure in a later round of -count may not reach the exit code
		reason = "Benchmark" + b.benchmarks[0] + " failed"
	}
	if reason == "" {
		s.err = cmp.Or(s.err, b.malformed, b.pending.lost(), b.stray)
	}
	s.reported = s.reported || reason != ""

	named, reasons := make(map[string]bool), make(map[string]string)
	for _, name := range b.benchmarks {
		reasons[name] = benchmarkFailed
	}
	for _, r := range b.results {
		r.Invalid, named[r.Name] = cmp.Or(reasons[r.Name], reason), true
		s.out.Results = append(s.out.Results, r)
	}
	for _, name := range b.benchmarks {
		if !named[name] {
			s.out.Failures = append(s.out.Failures, Failure{pkg, name, benchmarkFailed})
		}
	}
	if len(b.results) > 0 {
		b.copyConfig(s.out.Config, bare)
	} else if reason != "" && len(b.benchmarks) == 0 {
		s.out.Failures = append(s.out.Failures, Failure{Package: pkg, Reason: reason})
	}
}
