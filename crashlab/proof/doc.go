// Package proof shows that the model of package crashlab is true of package delivery. For each
// combination it starts the processes of one order, which die by SIGKILL where the combination
// says, and then compares the databases with the model.
//
// [Prove] compiles the processes, which are the programs below crashlab/actor, so it needs the
// go command. It does not support Windows. Everything it writes is in one temporary folder, which it
// removes. When its context ends, it kills all processes first.
//
// Each combination has its own order, databases and processes, so that a kill touches no other order. A
// file stands for the broker because no real network redelivers on demand. It acknowledges a delivery
// once its effect is committed, as the model does; further orders are acknowledged once the inbox has
// accepted them, as by a node. Over gossipsub, deliveries are reported and not compared, and in further
// orders the node crashes before it has archived the message, which store sync then recovers.
//
// Processes die, and the system lives on. Loss of power and failing disks are not examined here.
package proof
