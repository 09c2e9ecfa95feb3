// Package selfbuild compiles msgpath's programs from the source of the running binary, with
// other build tags. It needs the go command.
//
// A binary from go install is rebuilt from its module version, which is usually still in the
// module cache. One built in a checkout is rebuilt there, unless the checkout has changed or is
// gone: then its version is downloaded, and a binary without a version cannot be rebuilt.
package selfbuild
