// Package redact finds database passwords in a command's arguments, and masks them in the command's output.
//
// If a user passes a connection string in the wrong place, the code that rejects it quotes it in an error. That code
// may be the flag parser, os.Open or a number parser. So all output is filtered in one place, as it leaves the program.
package redact
