package storesync

import (
	"fmt"
	"math"
	"testing"

	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/storesync/negentropy"
)

// BenchmarkSync reconciles two sets of n ids without a network, and reports the rounds and bytes of a session. The sets
// differ in d ids, and each lacks half of those.
func BenchmarkSync(b *testing.B) {
	testutil.Slow(b)
	for _, n := range sizes {
		keys := randomKeys(n)
		sets := [2]*Set{setOf(keys), setOf(keys)}
		lacking := 0 // number of ids deleted so far; they are evenly spaced
		for _, differences := range []int{0, 1, 100, 10_000} {
			if differences > n {
				continue
			}
			for ; lacking < differences; lacking++ {
				sets[lacking%2].Delete(keys[lacking*(n/10_000)])
			}
			b.Run(fmt.Sprintf("n=%d/d=%d", n, differences), func(b *testing.B) {
				var rounds, bytes int
				for b.Loop() {
					rounds, bytes = findDifferences(b, sets, negentropy.Limits{}, differences)
				}
				b.ReportMetric(float64(rounds), "rounds")
				b.ReportMetric(float64(bytes), "wire-B")
			})
		}
	}
}

// BenchmarkTopics reconciles a million keys on several topics with a set that lacks every 1000th key.
func BenchmarkTopics(b *testing.B) {
	testutil.Slow(b)
	keys := randomKeys(1_000_000)
	for _, topics := range []int{1, 8, 1024} {
		var full, lacking Set
		for i, k := range keys {
			topic := fmt.Sprint((int(k.Hash[0])<<8 | int(k.Hash[1])) % topics)
			if full.InsertOn(topic, k); i%1000 > 0 {
				lacking.InsertOn(topic, k)
			}
		}
		b.Run(fmt.Sprintf("topics=%d", topics), func(b *testing.B) {
			for b.Loop() {
				findDifferences(b, [2]*Set{&lacking, &full}, negentropy.Limits{FrameBytes: 64 << 10}, 1000)
			}
		})
	}
}

func findDifferences(b *testing.B, sets [2]*Set, limits negentropy.Limits, want int) (rounds, bytes int) {
	initiator, err := negentropy.NewInitiator(sets[0].Snapshot(0, math.MaxInt64), limits)
	if err != nil {
		b.Fatal(err)
	}
	responder, err := negentropy.NewResponder(sets[1].Snapshot(0, math.MaxInt64), limits)
	if err != nil {
		b.Fatal(err)
	}
	found := 0
	frame, err := initiator.Start()
	for ; frame != nil && err == nil; rounds++ {
		var answer []byte
		if answer, err = responder.Step(frame); err != nil {
			break
		}
		bytes += len(frame) + len(answer)
		var diff negentropy.Diff
		frame, diff, err = initiator.Step(answer)
		found += len(diff.Have) + len(diff.Need)
	}
	if err != nil || found != want {
		b.Fatalf("found %d differences, want %d: %v", found, want, err)
	}
	return rounds, bytes
}
