// Package locktest gives tests of the live relay their expected counts and site names, so that "make lock"
// alone records a saving, a move or a renamed site.
package locktest
