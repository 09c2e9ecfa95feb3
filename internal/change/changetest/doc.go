// Package changetest makes a change from the text of an archive, for tests.
package changetest
