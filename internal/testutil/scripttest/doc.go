// Package scripttest has the commands that the test scripts of several programs share.
package scripttest
