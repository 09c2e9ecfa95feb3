// Package commits makes every call of git. It finds the commit that a change is based on, writes the
// files that undo the change, and builds a program from a commit.
//
// The files go to a directory of the caller's, so that neither the working tree nor the
// repository changes, even if the process is killed.
package commits
