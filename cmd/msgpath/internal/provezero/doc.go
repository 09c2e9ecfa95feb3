// Package provezero proves that builds which do not count carry no counters. It is
// what "msgpath prove-zero" runs, for a main package of any module that depends on the
// counters package, called the node here.
//
// Four probes look at the production build:
//
//   - size: a Set and a Site have no size, and no struct is padded because it ends with one.
//   - code: each function has the same machine code as in a reference source without
//     counting: without counting calls, blocks under counters.Enabled, and variables,
//     parameters, fields and arguments of type counters.Site. Compared are counters and
//     all packages that the node links and that depend on it, of whatever module, for
//     amd64 and arm64, without cgo. Addresses and lines do not count; a relocation is
//     compared by the name of its symbol, a string by its content. A node that counts in
//     a file that is built only with cgo is refused.
//   - symbols: the node, not stripped, has no function and no data of the counters
//     package. Metadata of its types is allowed.
//   - sites: the node does not contain the name of a site. If it seems to, it is linked again with
//     renamed sites, which tells their names from a log message with the same text.
//
// As a control, the same probes must find the counting build out: each function that
// counts, by its name, the symbols, and the names of all sites that the node links.
// That they find a production build that counts is for the tests to show.
//
// The source stands as it is: overlays of the go command hold the reference, and a control
// shows that it applies them. The go command replaces no file of its module cache, so
// modules from there are copied first, and a copy of go.mod says so.
//
// Not shown: that the counting build counts right (tests do that), and anything about
// packages that the node does not link. Linux only: the binary is read as ELF. A
// workspace (go.work) is left out of consideration as soon as a module must be copied.
// With CodeOnly, machine code alone is compared, without controls and of other packages
// if asked: that serves work on the source and is no proof.
//
// Nothing runs on after a call has returned; a call ends with its context. Builds lie in
// a temporary directory that is removed.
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
// Code is compared before linking, because one change would shift every later address. Package counters
// has functions and no methods: if a program calls methods by reflection, as go-libp2p does, the linker
// keeps every exported method of each type that is stored in an interface.
package provezero
