// Package actor has the code that the processes of a crash lab proof share. A proof kills real producers and
// consumers, and compares the outcome with the model of package crashlab. Each process gets a [Job] on its command
// line, works on a [Database], and appends what happens outside of the databases to a [Journal].
//
// The programs are in two subdirectories. The program in files uses a file as the message broker, and the one in nodes
// uses two relay nodes. Package proof builds the programs with the tag crashpoints, and starts and kills them.
package actor
