// Package commits finds the commit that a change is based on, writes a commit's files, and builds
// a program from them.
//
// The files go to a directory of the caller's, so that neither the working tree nor the
// repository changes, even if the process is killed.
package commits
