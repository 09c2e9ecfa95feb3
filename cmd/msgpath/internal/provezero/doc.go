// Package provezero implements "msgpath prove-zero", which proves that counters leave nothing in a production build.
// It works on a main package of any module that depends on package counters. That program is called the node.
//
// The counting build has the build tag msgpathcounters, and the production build does not. To count is to record an
// event with a call such as counters.Decode. A site is a named place that counts, declared with counters.NewSite. The
// reference is the source with all counting removed: the calls that count, the blocks under counters.Enabled, and the
// variables, parameters, fields and arguments of type counters.Site.
//
// Four checks examine the production build:
//
//   - size: counters.Set and counters.Site have size 0, and no struct is padded because it ends with one.
//   - code: each function has the same machine code as in the reference, for amd64 and arm64, without cgo.
//     This covers package counters and all packages, of any module, that the node links and that depend on it.
//     Addresses and line numbers are ignored; a relocation is compared by the name of its symbol, a string by
//     its content. A node that counts in a file that is built only with cgo is refused.
//   - symbols: the node's symbol table, which must not be stripped, has no function and no data of package
//     counters. Metadata of that package's types is allowed, and so is generic code for a struct that holds a Set.
//   - sites: the node's binary does not contain the name of a site. If it seems to, it is linked again with
//     renamed sites, which distinguishes a site's name from a log message with the same text.
//
// As a control, the same checks must detect the counters in the counting build: each function that counts must
// differ from the reference, and the binary must have symbols of package counters and the names of all linked sites.
// The tests of this package show that the checks also detect a production build that counts.
//
// No source file is modified. The reference is passed to the go command as an overlay (-overlay), and the proof
// verifies that the overlay is applied. An overlay cannot replace a file in the module cache, so
// modules from there are copied first, and a copy of go.mod points to the copies.
//
// The proof does not show that the counting build counts correctly (tests do that), and says nothing about
// packages that the node does not link. It works only on Linux, because it reads the binary as ELF. A
// workspace (go.work) is ignored if any module must be copied.
// With Options.CodeOnly, only the size and code checks run, without the control, and Options.Packages may name packages
// other than the node. That mode helps while editing the source, and is not a proof.
//
// [Prove] stops when its context ends, and leaves nothing running when it returns. It builds in
// a temporary directory, which it removes.
//
// # Identical machine code
//
// A program usually passes the proof if it follows these rules:
//
//   - Put counting calls inside "if counters.Enabled { ... }". In the production build they call empty functions
//     and leave no instruction, but without the if statement their arguments change register allocation.
//   - Do not end a struct with a Set or a Site, and do not use a struct that holds a Site as a type argument.
//   - Do not return a Site or keep one in a slice.
//   - If a counting call repeats an expression of the surrounding code, such as m.GetData(), you may have to
//     evaluate the expression once and keep it in a variable.
//   - Passing a Site can change the caller's register allocation. If it does, move the calls that pass the Site
//     to a separate function.
//
// Code is compared before linking, because in a linked binary one difference would shift every later address.
//
// counters.Decode and the like are functions, not methods of Set, so that the linker can remove them. If a program
// calls methods by reflection, as go-libp2p does, the linker keeps every exported method of each type that is stored
// in an interface.
package provezero
