// Package caller records in a context which part of a relay is running a stage, a callback that consumes messages (see
// relay.Stage). The relay needs to know this when a stage calls Publish: if Publish waited for room in the queue that
// feeds this same stage, it would deadlock.
package caller
