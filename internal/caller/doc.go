// Package caller marks a context with the part of a relay that is running a stage (see relay.Stage). The relay needs
// to know this when a stage publishes, because the stage must not wait for room in a queue that it drains itself.
package caller
