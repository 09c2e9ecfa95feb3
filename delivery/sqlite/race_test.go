//go:build race

package sqlite_test

import "flag"

// Under the race detector, rapid runs one check only, unless -rapid.checks overrides this. The detector makes SQLite
// ten times as slow, and finds nothing in the random steps of a single goroutine.
func init() {
	if err := flag.Set("rapid.checks", "1"); err != nil {
		panic(err)
	}
}
