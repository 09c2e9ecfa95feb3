// Package option has the error that a Validate method returns for an invalid option. The error carries
// the names of the Go fields, so that a command can print the names of its flags instead.
package option
