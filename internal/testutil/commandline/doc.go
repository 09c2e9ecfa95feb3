// Package commandline tests that a program still parses the command lines of its releases.
//
// The program's testdata/released/COMMIT.txt has a line for each command, flag, alias and
// enumerated value of a release, generated from that release's grammar. Lines are parsed and
// never run.
package commandline
