// Package unit infers from a metric's name whether its values are bytes, times or rates. The names are msgpath's own,
// such as "CPU time/msg", or the units that a Go benchmark reports, such as "p99-ms".
package unit
