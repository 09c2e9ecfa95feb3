package p2p

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
)

// sessionBytes returns all that each side writes in a session, turn by turn.
func sessionBytes(t *testing.T, a, b *memStore) string {
	var out strings.Builder
	synctest.Test(t, func(t *testing.T) { // the fake clock makes timestamps reproducible
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		const batch = 64 // Options.batch of the sessions in the golden file
		began, answered, rec := syncOverPipe(ctx, pipeSyncer(t, a, Options{batch: batch}), pipeSyncer(t, b, Options{batch: batch, serveMessages: 2}), nil, Began)
		if began.err != nil || answered.err != nil {
			t.Fatal(began.err, answered.err)
		}
		for _, turn := range rec.turns {
			fmt.Fprintf(&out, "%v %x\n", turn.by, turn.bytes)
		}
	})
	return out.String()
}

// With a peer that does not send its topics, each side writes the same bytes as release a993f02. The golden file was
// recorded from that release, so -update does not rewrite it.
func TestBytesOfEarlierRelease(t *testing.T) {
	want, err := os.ReadFile("testdata/a993f02.hex")
	if err != nil {
		t.Fatal(err)
	}
	for side := range numSides {
		stores := [numSides]*memStore{storeOf(0, 40), storeOf(2, 43)}
		stores[side].join(topic)
		if diff := cmp.Diff(string(want), sessionBytes(t, stores[Began], stores[Answered])); diff != "" {
			t.Errorf("topics on the side that %v (-want +got):\n%s", side, diff)
		}
	}
}
