// Package command runs a program, such as go or git, and waits for it to exit.
//
// When the context ends, the program is interrupted, so that the go command can remove its temporary files and git
// can remove its lock files. The program is killed if it has not exited 10 s later.
package command
