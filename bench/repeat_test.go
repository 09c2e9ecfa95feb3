package bench

import (
	"context"
	"log/slog"
	"testing"
	"time"
)

// A faulty relay delivers more messages than were published. If they blocked the publisher, Close would never return.
func TestSurplusDeliveriesDoNotBlockThePublisher(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	messages := tinyOptions(Macro, "zerocopy").workload(4, 0).messages(0, 4)
	target := NewMacro(NodeOptions{Archive: Discard, Logger: slog.New(slog.DiscardHandler)}).(*nodesTarget)
	if err := target.Start(ctx, messages[:1]); err != nil {
		t.Fatal(err)
	}
	for _, m := range messages {
		if _, err := target.publisher.Relay().Publish(ctx, PubsubTopic, m); err != nil {
			t.Fatal(err)
		}
	}
	if pollUntil(ctx, func() bool { return target.publisher.delivered.Load() == 4 }) != nil {
		t.Fatalf("the publisher is stuck at delivery %d of 4", target.publisher.delivered.Load())
	}
	if err := target.Close(); err != nil {
		t.Error(err)
	}
}
