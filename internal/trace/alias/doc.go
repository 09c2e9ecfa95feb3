// Package alias finds bytes that a change makes a program use after they have stopped being valid.
// It is the aliasing check of msgpath check.
//
// [Compare] reads the changed packages of two trees. [Change.Examine] builds their tests with an overlay,
// which adds package fence and edits copies of the standard library and of the module's own files, and
// runs the tests and benchmarks. Package fence lends these bytes on pages of their own:
//
//   - The slices of an object from a sync.Pool, until Put. They must have been written, and go back
//     in the same field to the same pool, because a pooled object may also hold its caller's input.
//   - The results of Scanner.Bytes, ReadSlice and ReadLine, until the next read, and that of Peek
//     until the buffer's content moves.
//   - The argument of the module's own Write, UnmarshalJSON, UnmarshalText and UnmarshalBinary, until
//     the method returns.
//   - Each unsafe string, each copy that the change removes, which is put back, and each buffer that the
//     change reuses where the base returned, sent or stored a new one. These views end with the loan of
//     their origin, with a Read into it, with any other change of its content, and with a write through
//     another view.
//
// If a changed package has no tests, or they miss a removed copy, those of a few importers run too.
// If anything but a restored copy is misused, the base runs too, with the same tests if they compile.
// A use that the base lacks must recur in each repeat of the run, or it is only a note.
// Package evidence decides which uses are new, and package diff words them.
//
// # Invariants
//
//   - A reported use is an access that happened. No rule infers one from the source.
//   - No edit moves a line, and nobody's source changes.
//   - The overlay of the standard library does not depend on the change, so it is compiled once.
//   - A test that fails, hangs or does not build limits what was examined. It is never an error.
//
// # What it cannot see
//
//   - Bytes that none of these tests and benchmarks reads after their release.
//   - Most calls of a hot line: after 16 loans for a call stack it makes ever fewer. It watches
//     the origins of the last 64, and lends nothing above 4 MiB.
//   - Free lists other than sync.Pool, buffers behind a pointer in a pooled struct, memory of C or
//     mmap, and contracts of other libraries, such as that of sql.RawBytes. A restored copy still shows
//     when such memory on the Go heap is overwritten.
//   - A removed copy whose source is renamed, or moves to another function, in the same change.
//   - New content in the origin of a view of zeros, because code may slice a buffer before it fills it.
//   - Any write to a view but the first, and its effect on a holder that has the origin itself
//     or gets its view later.
//
// A write to a view does not reach its origin, a raw system call on closed pages returns EFAULT, and
// pools drop lent objects but keep others across collections. A test that depends on one of these fails under the check.
package alias
