// Package install tests the installation in docs/reference.md from end to end against the
// committed HEAD: go install and go get from a git URL, the release archives, and the example
// GitHub workflow.
//
// The tests take minutes, so they run only with MSGPATH_INSTALL_TESTS set, and compile for macOS
// and Windows only with MSGPATH_LONG_TESTS too. make test-install sets both. They need Linux.
// The quick tests of the counters module always run.
package install
