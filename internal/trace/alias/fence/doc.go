// Package fence is the part of the aliasing check that runs inside a test binary. Package alias
// compiles its source into the standard library, and nothing imports it from here.
//
// A loan is a copy of some bytes on pages of its own, which the program gets in place of the original bytes, the
// loan's origin. When the bytes stop being valid, the loan ends and its pages are closed, that is, made inaccessible.
// The next access faults, is reported with its call stack, and then succeeds.
//
// A removed copy is a copy that the base, the code before the change, made and the changed code does not.
//
// A view is a loan whose origin the program would otherwise share: a removed copy, or an unsafe string.
// Its pages are also closed while it is valid, whenever its next use is of interest: when the view is made, when a
// read into its origin begins, and when the [Scope] that made it ends.
//
// # Invariants
//
//   - Pages are never reused, so a fault belongs to exactly one loan.
//   - One lock guards all loans, and the signal handler takes it too. Its holder therefore cannot be
//     preempted, and reads only memory that cannot fault.
//   - The signal handler neither allocates nor writes a pointer.
//   - The pages of a valid loan that is not a view stay open, so any system call can use them.
//   - Only a view makes its argument escape to the heap, so most tests that count allocations still pass.
//   - Each report is written at once, so a panic or a kill loses none.
//   - A use that is not certain is not reported, and bytes that cannot be lent are left as they are.
package fence
