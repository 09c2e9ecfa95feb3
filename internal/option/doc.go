// Package option has the error that a Validate method returns for one of its options. The error
// carries the names of the Go fields, so that a command can put its flags in their place.
package option
