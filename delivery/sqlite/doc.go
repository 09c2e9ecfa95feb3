// Package sqlite keeps an application's outbox and inbox in its own SQLite database, through
// modernc.org/sqlite, which needs no C compiler. Importing it registers the driver "sqlite": a program
// that has another driver of that name imports package nodriver instead.
//
// SQLite has one writer at a time. Deliveries on one pool queue for their turn, Accept before the workers.
// After about 50 ms, or one longer handler, they leave the database to the application's other writers for
// about 25 ms, and for longer while these go on writing. A transaction of the application that reads before it
// writes may find that another has written meanwhile: [Open] makes each transaction wait for its turn when it begins.
//
// A handler may read through the pool. If that is bounded, and the application's writers fill it while they wait
// for the handler, the handler's context ends, its transaction is rolled back, and it runs again at no cost in attempts.
// While no goroutine of the process waits for a write lock, the pool is taken to be full of slow queries. The handler
// then waits for a second, and twice as long in each further try. But while the application waits for the same pool,
// that may be a nested query. The handler then waits only for 20 ms, or twice as long as slow queries have lately
// kept a transaction from beginning. A message that keeps giving way gets a second from time to time.
//
// A handler writes with its transaction alone: another connection would wait for the end of that
// transaction in vain, and so would Delivery.Accept. Commit hooks that the application has registered
// on its connections are lost.
//
// When a handler's time is up, its transaction is rolled back and the next writer has its turn. But database/sql
// interrupts a running statement only through that statement's context: one that was given another
// context than the handler's keeps the write lock until it is finished.
package sqlite
