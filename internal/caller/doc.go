// Package caller marks a context with the part of a relay that runs a stage. A stage that publishes must not
// wait for the queue that it empties itself.
package caller
