// Package commandline tests that a program still parses the command lines of its releases.
//
// The program's testdata/released.txt has a line for each command, flag, alias and enumerated
// value of any release. "make record-release" adds those of a new release from its grammar.
// Lines are parsed and never run.
package commandline
