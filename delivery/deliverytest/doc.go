// Package deliverytest tests a [delivery.Database], and a [delivery.Delivery] on top of it.
//
// The test of each database calls [Exercise], which covers what the comments of
// [delivery.Database] promise, and nothing that is special to one database. [ExerciseDelivery]
// covers outbox and inbox: it fails and kills processes at every step, and counts effects.
//
// A process is a Delivery that simulates one process of an application, inside the test binary. A step is a point in
// its use of the database, such as a claim or a commit, at which a test can inject an error. An effect is a row that a
// handler writes. Package delivery defines the terms receipt, claim, outcome and abandoned.
//
//msgpath:uncounted linked by tests alone
package deliverytest
