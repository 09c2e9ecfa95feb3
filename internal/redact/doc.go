// Package redact hides the database passwords of a command line in what the command prints.
//
// A connection string in the wrong place is repeated by whatever rejects it: the flag parser,
// os.Open, a number parser. So output is filtered once, where it leaves the program.
package redact
