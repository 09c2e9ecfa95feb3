// Package proof checks that package delivery behaves as the model of package crashlab says. For each
// combination it starts the processes of one order, which die by SIGKILL where the combination
// says, and then compares the databases with the model.
//
// [Prove] compiles the processes, which are the programs below crashlab/actor, so it needs the
// go command. It does not support Windows. Everything it writes is in one temporary folder, which it
// removes. When its context ends, it kills all processes first.
//
// Each order has its own processes, and with SQLite its own databases, so that a kill touches no other order.
// By default a file stands for the broker, because no real network redelivers on demand. The consumer then
// acknowledges a delivery once its effect is committed, as in the model. In some additional orders it acknowledges
// once the inbox has accepted the delivery, as a node does.
//
// With Options.Nodes, messages travel over gossipsub, and the number of deliveries is reported but not compared.
// In some additional orders the consumer's node crashes before it has archived the message, which store sync then
// recovers.
//
// Only processes die, while the operating system keeps running. Power failures and failing disks are not examined.
package proof
