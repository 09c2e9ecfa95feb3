// Package latency reads percentiles from histograms of nanoseconds, so that all benchmarks compute them the same way.
package latency
