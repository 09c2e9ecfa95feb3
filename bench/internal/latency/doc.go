// Package latency reads percentiles from histograms of nanoseconds, in one way for all benchmarks.
package latency
