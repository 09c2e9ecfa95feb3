// Package install tests, from end to end, the ways to install msgpath that docs/reference.md describes: go install and
// go get from a git URL, the release archives, and the example GitHub workflow. It installs the committed HEAD.
//
// The tests take minutes, so they run only if MSGPATH_INSTALL_TESTS is set. The longest, such as the cross-compilation
// for macOS and Windows, also need MSGPATH_LONG_TESTS. "make test-install" sets both. The tests need Linux.
// The package also has quick tests of the counters module, which always run.
package install
