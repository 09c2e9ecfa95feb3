package recorder

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"unsafe"

	"github.com/google/go-cmp/cmp"
)

// start resets the recorder and lets it record into size bytes of memory.
func start(t *testing.T, size int) {
	t.Helper()
	startWith(t, size, size, ^uintptr(0))
}

func startWith(t *testing.T, size, usableBytes int, traceFD uintptr) {
	t.Helper()
	words, currentWindow, recording, phase, unreportedWindow, callsWindowOpened, slotsUsed, exitHooks =
		nil, 0, 0, 0, 0, 0, 0, nil
	clear(slots[:])
	clear(recentWork[:])
	locals.Clear()
	memory := make([]uint64, size/8)
	Start(unsafe.Slice((*byte)(unsafe.Pointer(&memory[0])), size), usableBytes, traceFD, 64, clock, func() {})
}

// forEachRecord calls do with the index and the first text of each record of the given kind.
func forEachRecord(kind uint64, do func(at uint64, text string)) {
	for at := uint64(HeaderWords); at < words[HeaderUsed]; {
		head := words[at]
		texts, first := at+1+head>>NumbersShift&0xffff, head>>FirstShift&MaxText
		if head&0xff == kind {
			do(at, unsafe.String((*byte)(unsafe.Pointer(&words[texts])), first))
		}
		at = texts + (first+head>>SecondShift+7)/8
	}
}

// totals returns {events, bytes} by label, leaving out discarded windows (periods of the run). A repeat is an event
// that redoes earlier work on a message. Its label begins with "again" if the same goroutine did that work, and
// otherwise with "elsewhere".
func totals() map[string][2]uint64 {
	labels, sums := make(map[uint64]string), make(map[string][2]uint64)
	forEachRecord(StackRecord, func(at uint64, label string) { labels[at] = label })
	forEachRecord(CounterRecord, func(at uint64, _ string) {
		label := labels[words[at+CounterStack]]
		if earlier := words[at+CounterEarlier]; earlier != 0 {
			label = []string{"elsewhere ", "again "}[earlier&1] + label
		}
		if words[words[at+CounterWindow]+WindowDiscarded] == 0 {
			sums[label] = [2]uint64{sums[label][0] + words[at+CounterEvents], sums[label][1] + words[at+CounterBytes]}
		}
	})
	return sums
}

func expect(t *testing.T, want map[string][2]uint64) {
	t.Helper()
	if diff := cmp.Diff(want, totals()); diff != "" {
		t.Errorf("events and bytes (-want +got):\n%s", diff)
	}
}

func record(label string, flags int, data []byte, key uint64) {
	End(Begin(flags), label, flags, len(data), data, key)
}

func inOtherGoroutine(work func()) {
	var done sync.WaitGroup
	done.Go(work)
	done.Wait()
}

func TestMinimumSize(t *testing.T) {
	start(t, 1<<20)
	record("decode", Decode, make([]byte, 63), 0)
	record("decode", Decode, make([]byte, 64), 0)
	record("verify", AnySize, make([]byte, 32), 0)
	expect(t, map[string][2]uint64{"decode": {1, 64}, "verify": {1, 32}})
}

func TestOnlyTotals(t *testing.T) {
	allocationsCounted, minimumMove = 0, never
	OnlyTotals()
	t.Cleanup(func() { onlyTotals = false })
	start(t, 1<<20)
	Return(Call())
	Allocate(100)
	record("decode", Decode, make([]byte, 64), 0)
	expect(t, map[string][2]uint64{"decode": {1, 64}})
	if minimumMove != never || words[HeaderCopies] != 0 {
		t.Error("copies are counted")
	}
	if phase != ProcessWindow {
		t.Error("a call has begun a message")
	}
}

func TestConcurrentCountsAreExact(t *testing.T) {
	start(t, 1<<20)
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			for range 500 {
				outer := Call()
				Move(100)
				Return(outer)
			}
		})
	}
	all.Wait()
	expect(t, map[string][2]uint64{CopyLabel: {4000, 400_000}})
	if words[HeaderCalls] != 4000 {
		t.Errorf("%d calls, want 4000", words[HeaderCalls])
	}
	forEachRecord(CounterRecord, func(at uint64, _ string) {
		if kind := words[words[at+CounterWindow]+WindowKind]; kind != CallsWindow {
			t.Errorf("a call's copy is in a window of kind %d", kind)
		}
	})
}

func TestRepeats(t *testing.T) {
	wire := bytes.Repeat([]byte("0123456789"), 100)
	altered := slices.Clone(wire)
	altered[333]++
	decode := func(data []byte) { record("decode", Decode, data, 0) }
	for name, test := range map[string]struct {
		then func()
		want string
	}{
		"same bytes":              {func() { decode(wire) }, "again decode"},
		"a copy, same goroutine":  {func() { decode(slices.Clone(wire)) }, "again decode"},
		"same memory, elsewhere":  {func() { inOtherGoroutine(func() { decode(wire) }) }, "elsewhere decode"},
		"a copy, elsewhere":       {func() { inOtherGoroutine(func() { decode(slices.Clone(wire)) }) }, ""},
		"one byte differs":        {func() { decode(altered) }, ""},
		"the next message":        {func() { Call(); decode(wire) }, ""},
		"encoded to what it was":  {func() { record("encode", Encode, slices.Clone(wire), 0) }, "again encode"},
		"another kind of work":    {func() { record("hash", 0, wire, 0) }, ""},
		"inside of another codec": {func() { Begin(Decode); decode(wire) }, ""},
		"same key":                {func() { record("mac", 0, wire, Key(0, "k")); record("mac", 0, wire, Key(0, []byte("k"))) }, "again mac"},
		"other key":               {func() { record("mac", 0, wire, Key(0, "k")); record("mac", 0, wire, Key(0, "l")) }, ""},
		"other seed":              {func() { record("crc", 0, wire, Key(0, 1)); record("crc", 0, wire, Key(0, 2)) }, ""},
		"verified after signing":  {func() { record("sign", 0, wire, 0); record("verify", 0, wire, 0) }, ""},
		"equal messages in a worker": {func() {
			inOtherGoroutine(func() {
				for range 2 {
					decode(altered)
				}
			})
		}, ""},
	} {
		start(t, 1<<20)
		Call()
		decode(wire)
		test.then()
		got := ""
		for label := range totals() {
			if strings.Contains(label, " ") {
				got += label
			}
		}
		if got != test.want {
			t.Errorf("%s: repeats %q, want %q", name, got, test.want)
		}
	}
}

// A loop decodes ever shorter tails of a large buffer. The recorder fingerprints only the longest tail, so a second run
// of the loop counts as one repeat.
func TestShrinkingTailIsFingerprintedOnce(t *testing.T) {
	const size, steps = 64 << 10, 4
	start(t, 1<<20)
	Call()
	block := make([]byte, size)
	for range 2 {
		for i := range steps {
			record("sample", Decode, block[100*i:], 0)
		}
	}
	for range 2 { // at another call stack, a tail is fingerprinted again
		record("payload", Decode, block[1000:], 0)
	}
	expect(t, map[string][2]uint64{
		"sample": {2 * steps, 2 * (steps*size - 600)}, "again sample": {1, size},
		"payload": {2, 2 * (size - 1000)}, "again payload": {1, size - 1000},
	})
}

func TestNoRepeatWithoutMessages(t *testing.T) {
	start(t, 1<<20)
	wire := make([]byte, 100)
	record("decode", Decode, wire, 0)
	record("decode", Decode, wire, 0)
	expect(t, map[string][2]uint64{"decode": {2, 200}})
}

// When distinct inputs overflow the table recentWork, none is mistaken for a repeat, and the trace does not grow.
func TestEviction(t *testing.T) {
	start(t, 1<<20)
	Call()
	wire := make([]byte, 64)
	used := 0
	for i := range 4 * len(recentWork) {
		wire[0], wire[1], wire[2] = byte(i), byte(i>>8), byte(i>>16)
		record("decode", Decode, wire, 0)
		if i == 0 {
			used = Used()
		}
	}
	expect(t, map[string][2]uint64{"decode": {uint64(4 * len(recentWork)), uint64(4 * 64 * len(recentWork))}})
	if Used() != used {
		t.Errorf("the trace grew from %d to %d bytes", used, Used())
	}
}

func TestWrapperIsRecordedUnlessItDelegates(t *testing.T) {
	start(t, 1<<20)
	wire := make([]byte, 1000)
	for _, inner := range []int{1000, 63} {
		call := Begin(Decode | Wrapper)
		record("json", Decode, wire[:inner], 0)
		End(call, "wrapper", Decode|Wrapper, len(wire), wire, 0)
	}
	expect(t, map[string][2]uint64{"json": {1, 1000}, "wrapper": {1, 1000}})
}

func TestHashWrittenInPiecesIsOneEvent(t *testing.T) {
	start(t, 1<<20)
	Call()
	var running [WholeWords]uint64
	write := func(label string, n int) { EndPiece(&running, BeginPiece(&running, n), label, make([]byte, n), false) }
	sum := func(digest uint64) {
		start := BeginPiece(&running, 64)
		write("padding", 64)
		Finish(&running, start, digest)
	}
	for range 50 {
		write("small pieces", 4)
	}
	sum(1)
	write("too short", 63)
	sum(2)
	write("reset", 40)
	Reset(&running)
	write("reset", 40)
	sum(3)
	write("same digest", 200)
	sum(1)
	write("never closed", 100)
	write("never closed", 100)
	expect(t, map[string][2]uint64{"small pieces": {1, 200}, "same digest": {1, 200}, "again same digest": {1, 200}, "never closed": {1, 200}})
}

// Only events while the benchmark's timer runs are kept, and repeated runs reuse the same counters.
func TestBenchmarkWindows(t *testing.T) {
	start(t, 1<<20)
	const name = "BenchmarkX"
	counters := 0
	for run := range 10 {
		ResetTimer(name, true)
		Move(1000) // set-up
		ResetTimer(name, true)
		Move(100)
		SetTimer(name, false)
		Move(10_000)
		minimumWhilePaused := minimumMove
		SetTimer(name, true)
		if minimumWhilePaused != never || minimumMove != 64 {
			t.Fatalf("memmove counts from %d bytes while the timer is stopped, and from %d after",
				minimumWhilePaused, minimumMove)
		}
		EndRun(name, 2+run, 0, false, false)
		Move(100_000)
	}
	Result(name)
	ResetTimer("BenchmarkNext", true)
	expect(t, map[string][2]uint64{CopyLabel: {1, 100}})
	forEachRecord(CounterRecord, func(uint64, string) { counters++ })
	if counters != 2 {
		t.Errorf("%d counters for 2 stacks", counters)
	}
}

// copyAtLeaves records 2^depth copies, each with a different call stack.
func copyAtLeaves(depth int) {
	if depth == 0 {
		Move(64)
		return
	}
	copyAtLeaves(depth - 1)
	copyAtLeaves(depth - 1)
}

func TestRecursionDoesNotFillTheTable(t *testing.T) {
	start(t, MaxSize)
	copyAtLeaves(16)
	expect(t, map[string][2]uint64{CopyLabel: {1 << 16, 64 << 16}})
	if slotsUsed > slotCount/6 {
		t.Errorf("%d of %d slots are used", slotsUsed, slotCount)
	}
	if lost := words[HeaderLost]; lost != 0 {
		t.Errorf("%d events are lost", lost)
	}
}

func TestFullTraceCountsLostEvents(t *testing.T) {
	for name, fd := range map[string]uintptr{"the memory is full": 0, "the disk is full": ^uintptr(0)} {
		if fd == 0 {
			start(t, 16<<10)
		} else {
			startWith(t, MaxSize, 16<<10, fd)
		}
		copyAtLeaves(10)
		if counted, lost := totals()[CopyLabel][0], words[HeaderLost]; counted == 0 || lost == 0 || counted+lost != 1<<10 {
			t.Errorf("%s: %d events counted and %d lost, want some of each and 1024 in all", name, counted, lost)
		}
	}
}

func TestFileGrowsBeforeItIsTouched(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "trace"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	startWith(t, MaxSize, 8*HeaderWords, f.Fd())
	copyAtLeaves(10)
	info, err := f.Stat()
	if grown := int(info.Size()) + 8*HeaderWords; err != nil || grown < Used() || grown > Used()+growthBytes {
		t.Errorf("the file has %d bytes for a trace of %d: %v", grown, Used(), err)
	}
}

func TestUnread(t *testing.T) {
	reader := bytes.NewReader([]byte("abcdef"))
	if _, err := reader.Read(make([]byte, 2)); err != nil {
		t.Fatal(err)
	}
	got := []string{string(Unread(reader)), string(Unread(bytes.NewBufferString("gh"))), string(Unread([]byte("i"))), string(Unread(strings.NewReader("j"))), string(Unread(nil)), string(Unread(struct{ *bytes.Buffer }{bytes.NewBufferString("k")}))}
	if want := []string{"cdef", "gh", "i", "", "", ""}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A real race would fail under -race, so the test sets up what the recorder would see during one.
func TestUnreadOfChangingBuffer(t *testing.T) {
	type fields struct {
		data   []byte
		offset int
	}
	for _, c := range []struct {
		name   string
		offset int
		want   string
	}{
		{"grown after its bytes were read", -1, "abc"},
		{"halfway through Reset", 4, ""},
	} {
		buffer := bytes.NewBufferString("abc")
		(*fields)(unsafe.Pointer(buffer)).offset = c.offset
		if got := string(Unread(buffer)); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestAllocationsAreDroppedFirstWhenTraceFills(t *testing.T) {
	start(t, 1<<16)
	for i := 0; words[currentWindow+WindowAllocations] == 1; i++ {
		if i > 1000 {
			t.Fatal("allocations are still counted")
		}
		Note(strings.Repeat("n", 1000))
		Allocate(1)
	}
	Move(64)
	if got := totals()[CopyLabel]; got != [2]uint64{1, 64} || words[HeaderLost] != 0 {
		t.Errorf("the copy is %v, and %d events are lost", got, words[HeaderLost])
	}
}

func TestRunningChecksum(t *testing.T) {
	start(t, 1<<20)
	// Each step is a checksum before and after an update. Two streams alternate, and then a third starts from a value
	// that the first once had.
	for _, step := range [][2]uint64{{0, 1}, {0, 7}, {1, 2}, {7, 8}, {2, 3}, {1, 9}} {
		EndUpdate(Begin(0), "hash", make([]byte, 100), 0, step[0], step[1])
	}
	expect(t, map[string][2]uint64{"hash": {3, 600}})
}

func TestLineOf(t *testing.T) {
	ownFiles = nil
	file := OwnFile("one\n\nthree\n" + strings.Repeat("x", 2*maxLineBytes))
	got := []string{lineOf(file, 1), lineOf(file, 2), lineOf(file, 3), lineOf(file, 4), lineOf(file, 5), lineOf("other.go", 1)}
	if want := []string{"one", "", "three", strings.Repeat("x", maxLineBytes), "", ""}; !slices.Equal(got, want) || filepath.Base(file) != "recorder_test.go" {
		t.Errorf("%s has the lines %q", file, got)
	}
}
