// Package paths explains the path names of msgpath's own relay to the reader of a result. A path is a variant of the
// code that a benchmark measures, such as baseline or zerocopy.
package paths
