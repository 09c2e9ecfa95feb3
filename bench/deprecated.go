package bench

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/msgpath/msgpath/bench/internal/machine"
	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/relay"
	"github.com/msgpath/msgpath/verdict"
)

// ModulePath is the path of this module.
//
// Deprecated: Use runtime/debug.ReadBuildInfo.
const ModulePath = "github.com/msgpath/msgpath"

// MaxFilterPeers is the maximum number of light clients in a run.
//
// Deprecated: Use [MaxLightPeers].
const MaxFilterPeers = MaxLightPeers

// RawOptions are the options of NewRaw.
//
// Deprecated: Use [NodeOptions].
type RawOptions = NodeOptions

// PathArm returns the variant that runs this project's node on a path.
//
// Deprecated: Use Options.Scenarios and Options.Paths, or an [Arm] with [NewMicro] or [NewMacro].
func PathArm(scenario string, path relay.Path) Arm {
	return Arm{Series: verdict.Series{Scenario: scenario, Path: path.String()}, Target: func(o NodeOptions) Target {
		o.Path = path
		if scenario == Micro {
			return NewMicro(o)
		}
		return NewMacro(o)
	}}
}

// RunArms runs the given variants in place of the scenarios and paths of o.
//
// Deprecated: Use [Run] with Options.Arms.
func RunArms(ctx context.Context, o Options, arms []Arm) (verdict.Record, error) {
	if len(arms) == 0 {
		return verdict.Record{}, errors.New("bench: run arms: there are none")
	}
	o.Arms, o.LightPeers, o.FilterPeers = arms, 0, 0
	return Run(ctx, o)
}

// PayloadIndex returns the number of a generated message, and false if the payload is too
// short to hold one.
//
// Deprecated: Use [Numbers], which also identifies recorded messages.
func PayloadIndex(payload []byte) (index uint64, ok bool) {
	_, err := binary.Decode(payload, binary.BigEndian, &index)
	return index, err == nil
}

// withDeprecated fills each unset field from its deprecated synonym.
func (o Options) withDeprecated() Options {
	o.LightPeers = cmp.Or(o.LightPeers, o.FilterPeers)
	return o
}

// withDeprecated fills each unset field from its deprecated synonym.
func (o NodeOptions) withDeprecated() NodeOptions {
	o.Path, o.LightPeers = cmp.Or(o.Path, o.Reach), cmp.Or(o.LightPeers, o.FilterPeers)
	return o
}

// Workload is a list of generated messages.
//
// Deprecated: [Run] generates the messages and passes them to Target.Start.
type Workload struct {
	Topic    string
	First    int // number of the first message
	Messages []*pb.WakuMessage
}

// NewWorkload generates n messages, numbered from firstIndex. It panics if p is invalid or
// a number is negative.
//
// Deprecated: [Run] generates the messages and passes them to Target.Start.
func NewWorkload(seed uint64, p Profile, topic string, n int, base time.Time, firstIndex int) Workload {
	if err := p.Validate(); err != nil {
		panic(fmt.Sprintf("bench: build workload: %v", err))
	}
	if n < 0 || firstIndex < 0 {
		panic(fmt.Sprintf("bench: build workload: %d messages from index %d: negative", n, firstIndex))
	}
	return Workload{topic, firstIndex, generateAll(seed, p, n, base, firstIndex)}
}

// PayloadBytes returns the sum of the payload sizes.
func (w Workload) PayloadBytes() (sum int64) {
	for _, m := range w.Messages {
		sum += int64(len(m.GetPayload()))
	}
	return sum
}

// CheapID returns 16 bytes of a generated message as its gossip id, which is unsafe outside
// a benchmark.
//
// Deprecated: The suite "limits" of [Plans] has a variant with this id.
func CheapID(_ string, data []byte) string { return cheapID(data) }

// Warm maps goBytes of Go heap and frees them.
//
// Deprecated: [Run] prepares memory unless Options.Cold is set.
func Warm(goBytes int) { machine.Warm(goBytes) }

// Cold returns the free Go heap to the kernel.
//
// Deprecated: Set Options.Cold.
func Cold() { machine.Cold() }

// ReservePages maps n pages for SQLite databases in memory.
//
// Deprecated: [Run] prepares memory unless Options.Cold is set.
func ReservePages(pageSize, n int) error { return machine.ReservePages(pageSize, n) }

// Latencies is a histogram of durations from 0 to one hour.
//
// Deprecated: Use github.com/HdrHistogram/hdrhistogram-go.
type Latencies struct{ *latencies }

// NewLatencies returns an empty histogram.
//
// Deprecated: Use github.com/HdrHistogram/hdrhistogram-go.
func NewLatencies() *Latencies { return &Latencies{newLatencies()} }

// Add adds the durations of another histogram.
func (l *Latencies) Add(other *Latencies) { l.histogram.Merge(other.histogram) }

// Reset empties the histogram.
func (l *Latencies) Reset() { l.histogram.Reset() }

// P50 returns the median in nanoseconds.
func (l *Latencies) P50() int64 { return l.At(50).Nanoseconds() }

// P99 returns the 99th percentile in nanoseconds.
func (l *Latencies) P99() int64 { return l.At(99).Nanoseconds() }

// Print writes the distribution in milliseconds, in HdrHistogram's text format.
func (l *Latencies) Print(w io.Writer) error {
	_, err := w.Write(l.text())
	return err
}
