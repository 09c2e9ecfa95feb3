// Package acceptance checks the five acceptance criteria of the message-path benchmark, for
// "msgpath bench all --accept":
//
//  1. Representative tests pass in the production build.
//  2. The production binary builds and contains no counters.
//  3. Runs 1 and 2 of micro baseline differ by less than 5 % in throughput.
//  4. Macro baseline decodes a message at least 4 times and hashes it 4 to 6 times.
//  5. docs/baseline.md is committed and has the measured counts.
//
// Criteria 1, 2 and 5 need msgpath's source, and go or git. A check that cannot run has the
// outcome NOT RUN and says why. Criterion 3 depends on the machine, so a miss only warns.
//
// Call [Check] after measuring, because it compiles and runs other programs. They have ended
// and their files are removed when it returns.
package acceptance
