// Package testutil has what the tests of all packages share. The packages below it each serve one
// kind of test.
package testutil
