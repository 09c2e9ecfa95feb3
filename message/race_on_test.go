//go:build race

package message_test

// The race detector makes sync.Pool drop items at random, so allocation tests skip if raceEnabled.
const raceEnabled = true
