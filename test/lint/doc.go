// Package lint enforces the project's conventions with tests. They check which package may import which, that each
// package has one package comment, the list of counter sites, the guards around counting calls, build tags, links
// between documents, and text that must not appear in a tracked file.
//
// A tracked file is one that git would commit. Without git, as in an unpacked archive, every file counts as tracked
// except those below out and bin.
//
// The rules read source code, and run in the builds with and without counters. They change no file of the
// repository, except that
//
//	go test ./test/lint -run TestSites -update
//
// rewrites the list of sites, sites.txt. "make lock" runs that command.
//
// A new package needs a line in the map of allowed imports in imports_test.go. docs/ARCHITECTURE.md lists the main
// packages.
package lint
