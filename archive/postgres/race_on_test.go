//go:build race

package postgres

import "flag"

// Most random cases use one goroutine, so ten show the race detector as much as a hundred. The flag -rapid.checks
// overrides this.
func init() {
	if err := flag.Set("rapid.checks", "10"); err != nil {
		panic(err)
	}
}
