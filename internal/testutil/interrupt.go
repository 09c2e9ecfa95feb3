package testutil

import (
	"os"
	"os/signal"
)

// InterruptibleChildren lets SIGINT reach the programs that the test starts from now on. If a shell script has started
// the test as a background job, the test ignores SIGINT, and its children would inherit that. Once the test has
// installed a handler for the signal, they no longer do.
func InterruptibleChildren() {
	if signal.Ignored(os.Interrupt) {
		signal.Notify(make(chan os.Signal, 1), os.Interrupt)
	}
}
