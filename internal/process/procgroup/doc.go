// Package procgroup runs a child process in its own process group, so that the parent decides
// when the child and its descendants get a signal.
//
// Windows cannot signal a group. There the child shares the console's Ctrl-C with its parent.
package procgroup
