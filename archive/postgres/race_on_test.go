//go:build race

package postgres

import "flag"

// Run 10 cases per property test instead of 100. Most use one goroutine, so more would find no more races. The flag
// -rapid.checks overrides this.
func init() {
	if err := flag.Set("rapid.checks", "10"); err != nil {
		panic(err)
	}
}
