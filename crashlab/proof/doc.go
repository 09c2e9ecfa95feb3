// Package proof shows that the model of package crashlab is true of package delivery. For each
// combination it starts the processes of one order, which die by SIGKILL where the combination
// says, and then compares the databases with the model.
//
// [Prove] compiles the processes, which are the programs below crashlab/actor, so it needs the
// go command. It does not support Windows. Everything it writes is in one temporary folder, which it
// removes. When its context ends, it kills all processes first.
//
// Processes die, and the system lives on. Loss of power and failing disks are not examined here.
package proof
