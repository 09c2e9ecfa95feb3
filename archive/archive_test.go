package archive_test

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const topic = archivetest.Topic

// received encodes m and wraps the bytes, as a node does with a message from the network.
func received(t testing.TB, counts counters.Set, d message.Decoder, m *pb.WakuMessage) *message.Envelope {
	t.Helper()
	data, err := proto.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return message.Wrap(counts, message.Format{Decoder: d}, topic, data)
}

// envelope returns a message whose timestamp and payload are both the number n.
func envelope(t testing.TB, n int) *message.Envelope {
	return received(t, counters.Set{}, message.Aliasing, archivetest.Numbered(uint64(n), int64(n), 8).Message)
}

func ephemeral(t testing.TB, n int) *message.Envelope {
	m := archivetest.Numbered(uint64(n), int64(n), 8).Message
	m.Ephemeral = new(true)
	return received(t, counters.Set{}, message.Aliasing, m)
}

func mustStore(t testing.TB, a *archive.Archive, envs ...*message.Envelope) {
	t.Helper()
	for _, env := range envs {
		if err := a.Store(t.Context(), env); err != nil {
			t.Fatalf("store: %v", err)
		}
	}
}

// A report records one call of Options.Stored.
type report struct {
	n   int // the number in the payload
	err error
}

// recordReports returns an Options.Stored callback, and the channel to which it sends each call.
func recordReports() (func(*message.Envelope, error), chan report) {
	reports := make(chan report, 100)
	return func(env *message.Envelope, err error) {
		m, _ := env.Message(counters.Site{})
		reports <- report{int(binary.BigEndian.Uint64(m.GetPayload())), err}
	}, reports
}

func requireReports(t *testing.T, reports <-chan report, want ...report) {
	t.Helper()
	for _, w := range want {
		if got := <-reports; got.n != w.n || !errors.Is(got.err, w.err) {
			t.Fatalf("the archive reported message %d with error %v, want message %d with error %v", got.n, got.err, w.n, w.err)
		}
	}
	select {
	case got := <-reports:
		t.Fatalf("the archive also reported message %d with error %v", got.n, got.err)
	default:
	}
}

func requireIs(t *testing.T, what string, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("%s: got error %v, want %v", what, err, want)
	}
}

func requireStatsAddUp(t *testing.T, s archive.Stats) {
	t.Helper()
	if sum := s.Stored + s.Duplicates + s.Failed + s.Ephemeral + s.Queued; sum != s.Accepted {
		t.Fatalf("accepted %d, answered and queued %d: %+v", s.Accepted, sum, s)
	}
}

func TestNewReportsEverythingWrong(t *testing.T) {
	_, err := archive.New(nil, archive.Options{Queue: -1, Batch: -2})
	if err == nil {
		t.Fatal("no error")
	}
	for _, want := range []string{"no backend", "Queue -1", "Batch -2"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%v: does not name %s", err, want)
		}
	}
}

func TestStoresInOrder(t *testing.T) {
	stored, reports := recordReports()
	a := newArchive(t, archive.NewMemory(), archive.Options{Stored: stored, Batch: 3})
	defer closeArchive(t, a)
	mustStore(t, a, envelope(t, 1), ephemeral(t, 2), envelope(t, 3), envelope(t, 1), ephemeral(t, 5), envelope(t, 6))
	if s := a.Stats(); s.Queued != 6 || s.Accepted != 6 {
		t.Fatalf("before Run: %+v", s)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := a.Run(ctx); err != nil { // Run commits accepted messages even if ctx has ended
		t.Fatal(err)
	}
	requireReports(t, reports, report{1, nil}, report{2, nil}, report{3, nil},
		report{1, archive.ErrDuplicate}, report{5, nil}, report{6, nil})
	s := a.Stats()
	if s.InsertTime <= 0 {
		t.Errorf("insert time %v", s.InsertTime)
	}
	s.InsertTime = 0
	if want := (archive.Stats{Accepted: 6, Stored: 3, Duplicates: 1, Ephemeral: 2, Batches: 2}); s != want {
		t.Fatalf("got %+v, want %+v", s, want)
	}
	requireStored(t, a, 1, 3, 6)
	requireIs(t, "store after Run", a.Store(t.Context(), envelope(t, 7)), archive.ErrClosed)
}

// requireStored fails unless the archive holds exactly the messages numbered n, intact.
func requireStored(t *testing.T, a *archive.Archive, n ...int) {
	t.Helper()
	var got []int
	for k, err := range a.Keys(t.Context()) {
		if err != nil {
			t.Fatal(err)
		}
		row, err := a.Get(t.Context(), k.Hash)
		if err != nil {
			t.Fatal(err)
		}
		if h := message.Blake3.Sum(row.Topic, row.Message); h != k.Hash {
			t.Fatalf("row hashes to %s, its key says %s", h, k.Hash)
		}
		got = append(got, int(binary.BigEndian.Uint64(row.Message.GetPayload())))
	}
	if !slices.Equal(got, n) {
		t.Fatalf("holds %v, want %v", got, n)
	}
}

func TestQueuedMessagesAreBatched(t *testing.T) {
	g := newGate()
	stored, reports := recordReports()
	var sizes []int
	a := start(t, g, archive.Options{
		Batch: 3, Stored: stored,
		Observe: func(n int, _ time.Duration, err error) {
			if err != nil {
				t.Errorf("observed %v", err)
			}
			sizes = append(sizes, n)
		},
	})
	mustStore(t, a.Archive, envelope(t, 0))
	<-g.started // the first insert does not wait for a full batch
	for n := 1; n <= 4; n++ {
		mustStore(t, a.Archive, envelope(t, n))
	}
	g.release <- nil
	<-g.started
	g.release <- nil
	<-g.started
	g.release <- nil
	a.cancel()
	if err := <-a.runErr; err != nil {
		t.Fatal(err)
	}
	requireReports(t, reports, report{0, nil}, report{1, nil}, report{2, nil}, report{3, nil}, report{4, nil})
	if want := []int{1, 3, 1}; !slices.Equal(sizes, want) {
		t.Fatalf("transactions of %v messages, want %v", sizes, want)
	}
}

// Store blocks on a full queue and drops nothing. The batch being inserted counts against Options.Queue too.
func TestFullQueueBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGate()
		a := start(t, g, archive.Options{Queue: 2, Batch: 1})
		mustStore(t, a.Archive, envelope(t, 0))
		<-g.started
		mustStore(t, a.Archive, envelope(t, 1))

		third := make(chan error, 1)
		go func() { third <- a.Store(t.Context(), envelope(t, 2)) }()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		requireIs(t, "store beside a full queue", a.Store(ctx, envelope(t, 3)), context.DeadlineExceeded)
		synctest.Wait()
		select {
		case err := <-third:
			t.Fatalf("store returned %v from a full queue", err)
		default:
		}
		g.release <- nil
		if err := <-third; err != nil {
			t.Fatal(err)
		}
		for range 2 {
			<-g.started
			g.release <- nil
		}
		synctest.Wait()
		requireStored(t, a.Archive, 0, 1, 2)
		requireStatsAddUp(t, a.Stats())
	})
}

func TestDoneContextIsRefused(t *testing.T) {
	a := newArchive(t, archive.NewMemory(), archive.Options{})
	defer closeArchive(t, a)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	requireIs(t, "store", a.Store(ctx, envelope(t, 1)), context.Canceled)
	if s := a.Stats(); s.Accepted != 0 {
		t.Fatalf("accepted %d", s.Accepted)
	}
}

func TestBadMessageIsRefused(t *testing.T) {
	a := newArchive(t, archive.NewMemory(), archive.Options{})
	defer closeArchive(t, a)
	err := a.Store(t.Context(), received(t, counters.Set{}, message.Copying, &pb.WakuMessage{}))
	requireIs(t, "store", err, message.ErrNoContentTopic)
	if s := a.Stats(); s.Accepted != 0 {
		t.Fatalf("accepted %d", s.Accepted)
	}
}

// The backend must get the received payload, not a copy. A later call of Envelope.Hash must reuse the hash that the
// archive computed.
func TestPassesTheReceivedBytes(t *testing.T) {
	env := received(t, counters.New(), message.Aliasing, archivetest.Numbered(1, 1, 50_000).Message)
	var rows []archive.Row
	b := insertStub{archive.NewMemory(), func(_ context.Context, r []archive.Row) ([]bool, error) {
		rows = slices.Clone(r)
		return make([]bool, len(r)), nil
	}}
	a := newArchive(t, b, archive.Options{})
	mustStore(t, a, env)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := a.Run(ctx); err != nil {
		t.Fatal(err)
	}
	closeArchive(t, a)
	payload, data := rows[0].Message.GetPayload(), env.Bytes()
	offset := uintptr(unsafe.Pointer(&payload[0])) - uintptr(unsafe.Pointer(&data[0]))
	if offset >= uintptr(len(data)) {
		t.Fatal("the payload was copied")
	}
	_, err := env.Hash(counters.Site{})
	requireIs(t, "hash for another consumer", err, nil)
	requireCounts(t, env.Counts(), counters.Counts{Decodes: 1, DecodedBytes: uint64(len(data)), Hashes: 1, HashedBytes: 50_000})
}

// requireCounts fails unless counts equals want, all counted at one call site in package archive. The site's exact
// name is left for msgpath.lock to check. In a build without counters, requireCounts does nothing.
func requireCounts(t *testing.T, counts counters.Set, want counters.Counts) {
	t.Helper()
	if !counters.Enabled {
		return
	}
	got := counters.Load(counts)
	if len(got) != 1 || !strings.HasPrefix(got[0].Site, "archive.") || got[0].Counts != want {
		t.Fatalf("counted %+v, want %+v at one site of the archive", got, want)
	}
}

func TestEphemeralIsNotHashed(t *testing.T) {
	env := received(t, counters.New(), message.Aliasing, &pb.WakuMessage{ContentTopic: "t", Ephemeral: new(true)})
	a := newArchive(t, archive.NewMemory(), archive.Options{})
	defer closeArchive(t, a)
	mustStore(t, a, env)
	requireCounts(t, env.Counts(), counters.Counts{Decodes: 1, DecodedBytes: uint64(len(env.Bytes()))})
}

type checkpointStub struct {
	*archive.Memory
	err error
}

func (p checkpointStub) Checkpoint(context.Context) error { return p.err }

func TestCheckpoint(t *testing.T) {
	full := errors.New("disk full")
	for _, c := range []struct {
		backend archive.Backend
		want    error
	}{{archive.NewMemory(), nil}, {checkpointStub{archive.NewMemory(), nil}, nil}, {checkpointStub{archive.NewMemory(), full}, full}} {
		a := newArchive(t, c.backend, archive.Options{})
		requireIs(t, "checkpoint", a.Checkpoint(t.Context()), c.want)
		closeArchive(t, a)
	}
}

type selectRecorder struct {
	archive.Backend
	selections []archive.Selection
}

func (b *selectRecorder) Select(ctx context.Context, s archive.Selection) ([]archive.Row, error) {
	b.selections = append(b.selections, s)
	return b.Backend.Select(ctx, s)
}

// Has must select only the key, because the message may be large.
func TestHas(t *testing.T) {
	b := &selectRecorder{Backend: archive.NewMemory()}
	a := newArchive(t, b, archive.Options{})
	row := archivetest.Numbered(1, 1, 8)
	if _, err := b.Insert(t.Context(), []archive.Row{row}); err != nil {
		t.Fatal(err)
	}
	for h, want := range map[message.Hash]bool{row.Key.Hash: true, {1}: false} {
		if has, err := a.Has(t.Context(), h); err != nil || has != want {
			t.Errorf("%s: %v, %v, want %v", h, has, err, want)
		}
	}
	for _, s := range b.selections {
		if s.Data || s.Limit != 1 {
			t.Errorf("selects %+v", s)
		}
	}
	closeArchive(t, a)
	if _, err := a.Has(t.Context(), row.Key.Hash); !errors.Is(err, archive.ErrClosed) {
		t.Errorf("closed: %v", err)
	}
}
