package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/node"
)

const (
	messageRemedy  = "A node with --sync replaces a corrupt message with a peer's copy when it is read."
	databaseRemedy = `The node may fail queries and stop storing messages. A failing disk looks the same, so check it first.
For SQLite, stop the node, and run relaynode restore on a rescued copy or on an earlier backup.
For PostgreSQL, use REINDEX or pg_restore. The steps are under "A corrupt database" in docs/node.md.`
)

// verify prints what is damaged in an archive, and what to do about it.
func verify(ctx context.Context, name string, stdout, stderr io.Writer) (code int, err error) {
	fmt.Fprintln(stderr, "relaynode: reading pages and indexes, and then each message")
	f, err := node.VerifyArchive(ctx, name, newProgressPrinter(stderr, "messages"))
	isDatabaseCorrupt := len(f.Structure)+len(f.Unreadable) > 0
	if err != nil && (!isDatabaseCorrupt || ctx.Err() != nil) {
		return exitOK, err
	}
	for _, finding := range f.Structure {
		fmt.Fprintln(stdout, "corrupt file:", finding)
	}
	printKeys(stdout, "corrupt message", f.Damaged)
	printKeys(stdout, "unreadable message", f.Unreadable)
	if err == nil {
		fmt.Fprintln(stdout, summarize(f))
	} else {
		fmt.Fprintf(stdout, "not all messages were checked, only the first %d: %v\n", f.Messages, err)
	}
	if len(f.Damaged) > 0 {
		fmt.Fprintln(stdout, messageRemedy)
	}
	if isDatabaseCorrupt {
		fmt.Fprintln(stdout, databaseRemedy)
	}
	if len(f.Damaged) > 0 || isDatabaseCorrupt {
		return exitFailed, nil
	}
	return exitOK, nil
}

func printKeys(w io.Writer, label string, keys []message.Key) {
	for _, k := range keys {
		fmt.Fprintf(w, "%s: %s of %s\n", label, k.Hash, time.Unix(0, k.Timestamp).UTC().Format(time.RFC3339))
	}
}

// summarize says how many messages were examined, and with what result.
func summarize(f node.Findings) string {
	corrupt, unreadable := int64(len(f.Damaged)), int64(len(f.Unreadable))
	if unreadable == 0 {
		return fmt.Sprintf("%d of %d messages are corrupt", corrupt, f.Messages)
	}
	return fmt.Sprintf("%d of %d messages cannot be read, %d are corrupt, and %d are intact",
		unreadable, f.Messages, corrupt, f.Messages-unreadable-corrupt)
}
