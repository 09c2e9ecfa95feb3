// Package lint enforces the project's conventions with tests. Among other things, they check that:
//
//   - each package imports only the packages that it may, and has one package comment;
//   - sites.txt lists exactly the call sites that the source declares with counters.NewSite;
//   - calls that count are guarded by counters.Enabled;
//   - build tags and the links between documents are valid;
//   - no tracked file outside testdata contains forbidden text, such as a deprecation notice in hand-written Go.
//
// A tracked file is one that git would commit. Without git, as in an unpacked archive, every file counts as tracked
// except those in the directories out and bin.
//
// The tests read source code, and run in the builds with and without counters. They change no file of the
// repository, except that
//
//	go test ./test/lint -run TestSites -update
//
// rewrites the list of sites, sites.txt. "make lock" runs that command.
//
// A new package needs a line in the map of allowed imports in imports_test.go. docs/ARCHITECTURE.md lists the main
// packages.
package lint
