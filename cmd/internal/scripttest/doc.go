// Package scripttest has the testscript commands that the tests of several programs share.
package scripttest
