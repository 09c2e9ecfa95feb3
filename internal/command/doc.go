// Package command runs a program, such as go or git, and waits for it to exit.
//
// When the context ends, the program is interrupted, so that go can remove its temporary files and
// git its locks. It is killed if it has not ended 10 s later.
package command
