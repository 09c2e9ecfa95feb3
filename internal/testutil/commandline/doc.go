// Package commandline tests that a program still parses the command lines of its releases.
//
// The program's testdata/released.txt has a sample command line for each command, flag, alias and enumerated
// value of any release. "make record-release" generates the lines for a new release from the program's kong grammar.
// The lines are parsed and never run.
package commandline
