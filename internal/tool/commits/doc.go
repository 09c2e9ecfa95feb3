// Package commits runs one program as it is at two commits, by turns: A B A B.
//
// The files of each commit are written below a temporary directory and built there, so
// that neither the working tree nor the repository changes. Runs alternate, so that a
// change of the machine's speed meets both.
//
// It knows nothing of what the program measures: a run is given a directory and leaves
// files in it. Limits: one repository, one main package, programs that end by themselves
// or at an interrupt. [Run] returns when everything is done.
package commits
