// Package compat lists msgpath's releases. Its tests check that their Go API and make targets
// still exist. Package commandline does the same for commands and flags, and package stored for
// data. "make compat" runs them all; docs/upgrading.md says how to add a release.
package compat
