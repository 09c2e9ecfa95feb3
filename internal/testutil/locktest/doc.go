// Package locktest looks up expected counts and site names for tests of a running relay. The tests need not hard-code
// them, so "make lock" is the only step needed after a count falls or a call site is moved or renamed.
package locktest
