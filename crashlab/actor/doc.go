// Package actor has the code that the processes of a crash lab proof share: a [Job] from the command line, an
// application's [Database] with the tables of package delivery, and the [Journal] of everything that
// happened outside of databases.
//
// The programs are in two subdirectories. In files, a file stands for the broker. In nodes, two relay
// nodes do. Package proof builds the programs with the tag crashpoints, and starts and kills them.
package actor
