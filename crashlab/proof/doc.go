// Package proof checks that package delivery behaves as the model of package crashlab predicts. A test case is
// called an order: a producer stores one order and publishes a message about it, and a consumer handles that message.
// The processes die by SIGKILL at the crash points of a crashlab.Combination. The proof then compares their
// databases with the model.
//
// [Prove] compiles the processes, which are the programs below crashlab/internal/actor, so it needs the
// go command. It does not support Windows. It writes its files to one temporary directory, which it removes
// at the end. If its context ends, it kills all processes before it removes that directory.
//
// Each order has its own processes, and with SQLite its own databases, so that a kill affects no other order.
// By default a file serves as the broker, because a real network cannot be made to redeliver on demand. The consumer
// then acknowledges a delivery once its effect is committed, as in the model. In some additional orders it acknowledges
// as soon as the inbox has stored the message, as a node does.
//
// With Options.Nodes, messages travel over gossipsub, and the number of deliveries is reported but not compared.
// In some additional orders the consumer's node crashes before it has archived the message, which store sync then
// recovers.
//
// The proof kills only processes; the operating system keeps running. It does not test power failures or failing disks.
package proof
