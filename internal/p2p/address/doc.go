// Package address returns a peer's IP address as a key for limits, so that a host with many peer IDs gets no larger
// share than a host with one.
package address
