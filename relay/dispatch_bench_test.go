package relay

import (
	"context"
	"errors"
	"testing"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
)

// BenchmarkInject takes a 50 kB message through the validator, a store and a stage; the last two ask for its hash. With
// the tag msgpathcounters it also reports decodes and hashes.
func BenchmarkInject(b *testing.B) {
	for _, path := range paths {
		b.Run("path="+path.String(), func(b *testing.B) {
			counts := counters.New()
			o := Options{Counts: counts, Path: path, Topics: []string{topicA}, Stages: []Stage{askHash}}
			store := new(discardStore)
			o.Store = store.store
			r := run(b, o)
			store.relay = r
			data := encode(b, sample(0, 50_000))
			b.SetBytes(int64(len(data)))
			b.ReportAllocs()
			before := counters.Total(counters.Load(counts))
			for b.Loop() {
				if err := r.Inject(b.Context(), gossipMessage(topicA, data)); err != nil {
					b.Fatal(err)
				}
			}
			if counters.Enabled {
				did := counters.Total(counters.Load(counts)).Sub(before)
				b.ReportMetric(float64(did.Decodes)/float64(b.N), "decodes/msg")
				b.ReportMetric(float64(did.Hashes)/float64(b.N), "hashes/msg")
			}
		})
	}
}

// BenchmarkGossipID measures what gossipsub pays for each copy in its event loop.
func BenchmarkGossipID(b *testing.B) {
	data := encode(b, sample(0, 50_000))
	b.SetBytes(int64(len(data)))
	b.ReportAllocs()
	for b.Loop() {
		if GossipID(topicA, data) == "" {
			b.Fatal("no id")
		}
	}
}

// discardStore is a store that asks for the hash and keeps nothing.
type discardStore struct{ relay *Relay }

func (f *discardStore) store(ctx context.Context, env *message.Envelope) error {
	if _, err := env.Hash(siteArchive); err != nil {
		return err
	}
	f.relay.Stored(ctx, env, nil)
	return nil
}

// run runs a Relay until the benchmark ends, without the checking stage that start adds.
func run(b *testing.B, o Options) *Relay {
	b.Helper()
	r, err := New(p2ptest.Host(b), o)
	if err != nil {
		b.Fatal(err)
	}
	done := make(chan error, 1)
	go func() { done <- r.Run(context.Background()) }()
	b.Cleanup(func() {
		if err := errors.Join(r.Close(), <-done); err != nil {
			b.Error(err)
		}
	})
	<-r.Ready()
	return r
}
