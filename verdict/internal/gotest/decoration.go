package gotest

import (
	"regexp"
	"strings"
)

// escapeSequence matches terminal control sequences: CSI (colours), and OSC and APC strings (links,
// Buildkite's timestamps).
var escapeSequence = regexp.MustCompile(`\x1b(?:\[[0-?]*[ -/]*[@-~]|[\]_][^\x07\x1b]*(?:\x07|\x1b\\)|\(B)`)

func stripEscapes(line string) string {
	if !strings.Contains(line, "\x1b") {
		return line
	}
	return escapeSequence.ReplaceAllString(line, "")
}

const (
	clock     = `\d\d:\d\d:\d\d(?:[.,]\d+)?`
	timestamp = `(?:\d{4}-\d\d-\d\d[T ])?` + clock + `(?:Z|[-+]\d\d:?\d\d)?`
)

// logPrefix matches what log collectors put before each line. Prefixes may nest, as when CI runs Docker.
var logPrefix = regexp.MustCompile(`^(?:` + strings.Join([]string{
	timestamp + ` (?:[0-9a-f]{2}[OE][ +]|std(?:out|err) [FP] )?`, // GitHub, Azure, Jenkins; GitLab; Kubernetes
	`\[` + clock + `\][ A-Za-z]?:\s+(?:\[[^\]]+\] )?`,            // TeamCity
	`\[[^\]]+\] (?: *\| )?`,                                      // Jenkins pipelines, kubectl; act
	`[A-Z][a-z]{2} [ \d]\d ` + clock + ` (?:\S+ \S+\[\d+\]: )?`,  // ts; journalctl
	`\w{3}, \d\d \w{3} \d{4} ` + clock + ` GMT `,                 // GitHub's log viewer
	`#\d+ \d+\.\d+ `,             // docker build
	`[\w.-]+ +\| `,               // docker compose
	`Step #\d+(?: - "[^"]*")?: `, // Cloud Build
}, "|") + `)+`)

// jobAndStep matches the columns that "gh run view --log" puts before GitHub's timestamps.
var jobAndStep = regexp.MustCompile(`^([^\t]*[^\t ]\t[^\t]+\t\x{feff}?)\d{4}-\d\d-\d\dT` + clock + `Z `)

func trimLogPrefix(line string) string {
	if strings.Contains(line, "Z ") {
		if m := jobAndStep.FindStringSubmatch(line); m != nil {
			line = line[len(m[1]):]
		}
	}
	return line[len(logPrefix.FindString(line)):]
}

// untimedName matches the name that msgpath's bench.txt gives an untimed run, so that benchstat ignores its line.
var untimedName = regexp.MustCompile(`(^|\s)Untimed(\S+/role=)`)

// restoreBenchmarkName turns the line of an untimed run into an ordinary result.
func restoreBenchmarkName(line string) string {
	if !strings.Contains(line, "Untimed") {
		return line
	}
	return untimedName.ReplaceAllString(line, "${1}Benchmark$2")
}
