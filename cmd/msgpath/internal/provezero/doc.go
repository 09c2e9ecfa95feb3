// Package provezero implements "msgpath prove-zero", which proves that counters leave nothing in a production build.
// It works on a main package of any module that depends on package counters. That program is called the node.
//
// The counting build has the build tag msgpathcounters, and the production build does not. A site is a named place
// that counts, declared with counters.NewSite. The reference is the source with all counting removed: the calls that
// count, the blocks under counters.Enabled, and the variables, parameters, fields and arguments of type counters.Site.
//
// Four probes examine the production build:
//
//   - size: a Set and a Site have size 0, and no struct is padded because it ends with one.
//   - code: each function has the same machine code as in the reference. The probe compares
//     package counters and all packages, of any module, that the node links and that depend on it,
//     for amd64 and arm64, without cgo. Addresses and line numbers are ignored; a relocation is
//     compared by the name of its symbol, a string by its content. A node that counts in
//     a file that is built only with cgo is refused.
//   - symbols: the node, not stripped, has no function and no data of the counters
//     package. Metadata of its types is allowed.
//   - sites: the node does not contain the name of a site. If it seems to, it is linked again with
//     renamed sites, which distinguishes a site's name from a log message with the same text.
//
// As a control, the same probes must detect the counters in the counting build: each function that
// counts, by its name, the symbols, and the names of all sites that the node links.
// The tests of this package show that the probes also detect a production build that counts.
//
// No source file is modified. The reference is passed to the go command as an overlay, and a control
// shows that the overlay is applied. An overlay cannot replace a file in the module cache, so
// modules from there are copied first, and a copy of go.mod points to the copies.
//
// The proof does not show that the counting build counts correctly (tests do that), and says nothing about
// packages that the node does not link. It works only on Linux, because it reads the binary as ELF. A
// workspace (go.work) is ignored if any module must be copied.
// With Options.CodeOnly, only machine code is compared, without controls, and other packages may be
// chosen. That mode helps while editing the source, and is not a proof.
//
// [Prove] stops when its context ends, and leaves nothing running when it returns. It builds in
// a temporary directory, which it removes.
//
// # Identical machine code
//
// A program usually passes the proof if it keeps to these rules:
//
//   - It counts in a block behind counters.Enabled. A call of an empty function leaves no instruction,
//     but its arguments change register allocation.
//   - No struct ends with a Set or a Site, and no struct that holds one is a type argument.
//   - No Site is returned or kept in a slice.
//   - A subexpression that a counting call repeats may need a variable.
//   - Passing a Site can change a function's register allocation. Move those calls into a function of their own.
//
// Code is compared before linking, because one change would shift every later address. Package counters counts
// through functions rather than methods: if a program calls methods by reflection, as go-libp2p does, the linker
// keeps every exported method of each type that is stored in an interface.
package provezero
