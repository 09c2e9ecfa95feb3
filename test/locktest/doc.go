// Package locktest gives tests of a running relay the expected counts from the file msgpath.lock, and the names of call
// sites. The tests need not hard-code these, so after a count falls or a call site is moved or renamed, it is enough
// to update msgpath.lock with "make lock".
//
// The package serves msgpath's own tests, and its names may change in any release.
package locktest
