// Package paths explains the paths of msgpath's own relay to the reader of a result.
package paths
