//go:build !race

package relay

// Under the race detector sync.Pool drops items at random, so allocation counts mean nothing.
const raceEnabled = false
