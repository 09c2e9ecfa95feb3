// Package commits builds a program as it is at a commit.
//
// The commit's files are written to a directory of the caller's and built there, so that
// neither the working tree nor the repository changes.
package commits
