// Package redact masks the database passwords from a command line in the command's output.
//
// If a user passes a connection string in the wrong place, the code that rejects it quotes it in an error: the flag
// parser, os.Open or a number parser. So output is filtered once, where it leaves the program.
package redact
