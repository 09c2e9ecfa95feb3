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
func sessionBytes(t *testing.T, a, b *shelf) string {
	var out strings.Builder
	synctest.Test(t, func(t *testing.T) { // whose clock always begins at the same time
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		began, answered, rec := converse(ctx, offline(t, a, Options{Batch: DefaultBatch}), offline(t, b, Options{Batch: DefaultBatch, ServeMessages: 2}), nil, Began)
		if began.err != nil || answered.err != nil {
			t.Fatal(began.err, answered.err)
		}
		for _, turn := range rec.turns {
			fmt.Fprintf(&out, "%v %x\n", turn.by, turn.bytes)
		}
	})
	return out.String()
}

// With a peer that names no topics, either side writes the bytes of release a993f02. That release wrote
// the file, so -update leaves it alone.
func TestBytesOfEarlierRelease(t *testing.T) {
	want, err := os.ReadFile("testdata/a993f02.hex")
	if err != nil {
		t.Fatal(err)
	}
	for side := range sides {
		shelves := [sides]*shelf{shelfOf(0, 40), shelfOf(2, 43)}
		shelves[side].join(topic)
		if diff := cmp.Diff(string(want), sessionBytes(t, shelves[Began], shelves[Answered])); diff != "" {
			t.Errorf("topics on the side that %v (-want +got):\n%s", side, diff)
		}
	}
}
