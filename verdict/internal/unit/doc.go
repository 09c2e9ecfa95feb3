// Package unit tells from the name of a metric what its values are. The names are msgpath's own,
// such as "CPU time/msg", or the units that a Go benchmark reports, such as "p99-ms".
package unit
