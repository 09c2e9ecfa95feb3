package unit

import (
	"math"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

var (
	// rate matches something per time: msgs/sec, MB/s, ops_per_ms, qps, Mbps.
	rate = regexp.MustCompile(`(?i)(?:/|[-_]per[-_])(?:[nuµm]?s|secs?|seconds?|min|minute|h|hr|hour)$|(?:^|[-_])(?:[kmg]?bps|[qrtf]ps|iops|[kmg]?hz)$`)
	// unwanted matches what nobody wants more of, also per second.
	unwanted = regexp.MustCompile(`(?i)(?:^|[-_])(?:err(?:or)?s?|fail\w*|drop\w*|lost|loss\w*|miss(?:es)?|retr(?:y|ies)|timeouts?|allocs?|gcs?)[-_/]`)
)

// IsThroughput reports whether a metric is a rate of which more is better.
func IsThroughput(metric string) bool {
	return rate.MatchString(metric) && !unwanted.MatchString(metric)
}

// words returns the words of a metric that say what is measured, without what it is divided by.
func words(metric string) []string {
	numerator, _, _ := strings.Cut(strings.TrimPrefix(metric, "A/A"), "/")
	return strings.FieldsFunc(numerator, func(c rune) bool { return !unicode.IsLetter(c) })
}

// IsBytes reports whether the values of a metric are bytes.
func IsBytes(metric string) bool {
	return strings.Contains(metric, "bytes") || slices.Contains(words(metric), "B")
}

// Seconds returns how long 1 of a metric is, and 0 if it is no time. Of a benchmark's own units,
// only ns are converted to seconds when they are read.
func Seconds(metric string) float64 {
	all := words(metric)
	ours := strings.Contains(metric, " ") || slices.Contains([]string{"time", "time/op", "time/msg", "latency"}, metric)
	for _, word := range all {
		switch {
		case word == "sec", ours && (word == "time" || word == "latency" || word == "commit"):
			return 1
		case word == "ms":
			return 1e-3
		case word == "us" || word == "µs":
			return 1e-6
		}
	}
	return 0
}

// RoundEvents rounds a traced number of events per message for a summary: to a whole number from 10 on, where
// the fraction is noise, and to two decimals below.
func RoundEvents(count float64) float64 {
	if count >= 10 {
		return math.Round(count)
	}
	return math.Round(100*count) / 100
}
