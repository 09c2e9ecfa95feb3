// Package commits runs git for msgpath check and msgpath bench-diff. It finds the commit that a change is based on,
// writes that commit's version of the changed files, and builds a program from a commit.
//
// The files go to a directory that the caller names, so that neither the working tree nor the
// repository changes, even if the process is killed.
package commits
