package testutil

import (
	"os"
	"os/signal"
)

// InterruptibleChildren lets SIGINT reach the programs that the test starts from now on. A shell script starts
// its background jobs with SIGINT ignored, and a child also ignores it unless its parent has installed a handler.
func InterruptibleChildren() {
	if signal.Ignored(os.Interrupt) {
		signal.Notify(make(chan os.Signal, 1), os.Interrupt)
	}
}
