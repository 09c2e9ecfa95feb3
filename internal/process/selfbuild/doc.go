// Package selfbuild compiles msgpath's programs from the source of the running binary, with
// other build tags. It needs the go command.
//
// A binary from go install is rebuilt from its module version, which is usually still in the
// module cache. A binary built in a checkout is rebuilt there. If the checkout has changed or is gone, the binary's
// version is downloaded instead, and a binary without a version cannot be rebuilt.
package selfbuild
