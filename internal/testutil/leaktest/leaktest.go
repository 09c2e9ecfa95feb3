// Package leaktest fails the tests of a package if they leak a goroutine. It is apart from p2ptest, which the counting
// build of msgpath links.
package leaktest

import (
	"fmt"
	"os"
	"testing"

	"go.uber.org/goleak"
)

// Main runs the tests of a package and then checks for leaked goroutines. It repeats the check several times, because
// the goroutines of a host take a while to exit after the host is closed.
func Main(m *testing.M) {
	code := m.Run()
	err := goleak.Find()
	for range 20 {
		if err == nil {
			break
		}
		err = goleak.Find()
	}
	if err != nil && code == 0 {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}
