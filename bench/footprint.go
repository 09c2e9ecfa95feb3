package bench

import (
	"fmt"
	"iter"

	"github.com/msgpath/msgpath/archive/sqlite"
)

// Parts of the estimate of a run's memory, in bytes.
const (
	processBytes  = 96 << 20 // the program, its nodes, and garbage, which piles up as the heap ballast delays the GC
	nodeBytes     = 2 << 20  // per node of a mesh: its host, connections and queues
	keyBytes      = 400      // per message: its key in the archive, in Node.SyncSet and in the map of expected keys
	maxCacheBytes = 2 << 30  // per node: gossipsub caches a message for 5 s, and loopback carries at most this in 5 s
)

// payloadTotal returns the payload bytes of a run, including its warm-up. It extrapolates from at most 2^20 messages,
// so that an absurdly large o.Messages neither takes long nor overflows.
func (a Arm) payloadTotal(o Options) float64 {
	sample := min(o.Messages, 1<<20)
	return float64(payloadBytes(o.payloadSizes(sample))) / float64(sample) * (float64(o.Messages) + float64(a.warmup(o)))
}

// retainedBytes estimates the bytes that the nodes hold at the end of a run.
func (a Arm) retainedBytes(o Options) float64 {
	payloads := a.payloadTotal(o)
	bytes := keyBytes * (float64(o.Messages) + float64(a.warmup(o)))
	if o.Archive == defaultArchive || o.Archive == "memory" {
		bytes += payloads
	}
	switch a.Scenario {
	case Macro:
		bytes += float64(2+a.peers) * min(payloads, maxCacheBytes) // caches of publisher, receiver and its peers
	case Mesh:
		bytes = float64(o.Nodes) * (nodeBytes + bytes + min(payloads, maxCacheBytes/float64(o.Nodes)))
	}
	return bytes
}

// peakBytes estimates the peak memory of a process that runs the arm. The garbage collector
// lets the heap grow to twice what is live.
func (a Arm) peakBytes(o Options) float64 {
	live := a.retainedBytes(o)
	if o.sendsWithoutPause() { // the run generates all its messages beforehand
		live += a.payloadTotal(o)
		if a.Scenario == Micro {
			live += a.payloadTotal(o) // Micro also holds an encoded copy of each message
		}
	}
	if o.Corpus != nil {
		live += float64(payloadBytes(o.payloadSizes(o.Corpus.Len())))
	}
	return processBytes + 2*live
}

func (a Arm) checkMemory(o Options, available float64) error {
	if need := a.peakBytes(o); need > available {
		return fmt.Errorf("bench: %d messages of %s need about %.1f GB of memory, and %.1f GB are available: use fewer --messages or a smaller --profile",
			o.Messages, a.Name(), need/1e9, available/1e9)
	}
	return nil
}

// archivePages estimates how many SQLite pages an in-memory archive needs for messages with the given
// payload sizes. Payloads of sqlite.InlineBytes or more are stored outside the pages.
func archivePages(payloads iter.Seq2[int, int]) int {
	const fixedPages = 256
	const rowOverheadBytes = 1024
	bytes := 0
	for size, messages := range payloads {
		bytes += rowOverheadBytes * messages
		if size < sqlite.InlineBytes {
			bytes += messages * size * 3 / 2
		}
	}
	return bytes/sqlite.MemoryPageBytes + fixedPages
}
