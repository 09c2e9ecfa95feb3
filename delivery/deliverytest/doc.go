// Package deliverytest tests a [delivery.Database], and a [delivery.Delivery] on top of it.
//
// The tests of each Database implementation call [Exercise], which checks the contract that the comments of
// [delivery.Database] state, and nothing that is special to one implementation. [ExerciseDelivery] checks the outbox
// and the inbox: it injects errors and crashes at every step, and counts the rows that handlers have committed.
//
// The tests use these terms:
//   - A process is a Delivery that simulates one process of an application, inside the test binary.
//   - A step is a point in a process's use of the database, such as a claim or a commit, at which a test can inject
//     an error.
//   - An effect is a row that a handler writes.
//
// Package delivery defines the terms receipt, claim, outcome and abandoned.
//
//msgpath:uncounted linked by tests alone
package deliverytest
