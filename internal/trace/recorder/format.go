package recorder

// A trace is an array of 64-bit words in the byte order of the traced program: a header, then
// records. Records are only appended, and refer to each other by the index of their first word.

// Magic fills the first two words. Format 3 has the same layout, without variants. Format 2 also lacks
// allocations, system calls, TextRecord and WindowAllocations.
const Magic = "msgpath trace 4\n"

// MaxSize is the largest size of a trace, in bytes.
const MaxSize = 60 << 20

// Indexes of the header's words.
const (
	HeaderOrder  = 2 + iota // 1, which reveals the byte order
	HeaderUsed              // words that hold the header and complete records
	HeaderLost              // events and records that found no room
	HeaderClock             // advances with each message; without declared messages, with each event other than a copy
	HeaderCalls             // of the function named by --per
	HeaderCopies            // 1 if copies are counted
	HeaderWords
)

// The first word of a record holds its type, how many numbers follow it, and the lengths of the
// two texts that follow the numbers. The record is padded to whole words.
const (
	NumbersShift = 8
	FirstShift   = 24
	SecondShift  = 44
	MaxText      = 1<<20 - 1
)

// Types of records.
const (
	// NoteRecord has one text of tab-separated fields.
	NoteRecord = 1 + iota
	// FrameRecord has a program counter and a line, a function and a file. Inlined calls have
	// several records for one program counter, the innermost first.
	FrameRecord
	// StackRecord has program counters, the innermost first, the label of the event and its variant.
	StackRecord
	// WindowRecord begins a period whose events are counted together. It has the Window
	// numbers, and the name of the benchmark if there is one.
	WindowRecord
	// CounterRecord has the Counter numbers.
	CounterRecord
	// RunRecord ends one call of a benchmark function. It has the Run numbers and a name.
	RunRecord
	// ResultRecord names the benchmark whose last run is the one that go test reports.
	ResultRecord
	// TextRecord has the number of a line of own code, its file and its text.
	TextRecord
)

// Numbers of a WindowRecord, counted from the record's first word.
const (
	WindowKind        = 1 + iota
	WindowClock       // when it began
	WindowCPU         // nanoseconds; 0 if the process did not exit
	WindowDiscarded   // 1 if it is in no result, so that its counters may move to a later window
	WindowAllocations // 1 if all its allocations are counted
)

// Kinds of windows.
const (
	ProcessWindow   = iota // from the start of the process
	CallsWindow            // from the first call of the function named by --per
	BenchmarkWindow        // from a reset of the benchmark's timer
)

// Numbers of a CounterRecord. Several records may count the same; readers add them up.
const (
	CounterStack = 1 + iota
	CounterWindow
	CounterEarlier // of repeats: twice the stack that did the work first, plus 1 in the same goroutine; else 0
	CounterEvents
	CounterBytes
	CounterNanos
	CounterFirst // the clock at the first event
	CounterLast  // and at the last
)

// Numbers of a RunRecord.
const (
	RunWindow = 1 + iota
	RunIterations
	RunOutcome
	RunClock
	RunBytes // from SetBytes
)

// Outcomes of a run.
const (
	RunMeasured = iota
	RunFailed
	RunSkipped // or only the parent of other benchmarks
)

// Labels of the stacks that [Move] and [Allocate] count. Other labels are chosen by callers.
const (
	CopyLabel  = "copy"
	AllocLabel = "alloc"
)

// The label of an instrumented function has fields between tabs: the event, the codec, the function's symbol,
// and any of these marks. MarkSinceFour also ends the notes "event" and "generated" that format 3 lacked.
const (
	MarkStream     = "stream"  // it is counted in pieces, or only the number of its bytes is known
	MarkSinceTwo   = "recent"  // traces of format 1 lacked it
	MarkSinceThree = "format3" // so did those of format 2
	MarkSinceFour  = "format4" // and those of format 3
)

// Roles of a function in a note "event". They say how the events inside of it relate to its own.
const (
	RoleCodec      = "codec"       // has [RankCodec]
	RoleStream     = "stream"      // likewise, as a method of a hash or compressor that is fed in pieces
	RoleWrapper    = "wrapper"     // has [RankWrapper]
	RoleOwnWrapper = "own wrapper" // has [RankOwnWrapper]
)

// Variants of a stack. Most have none. Their lengths differ, which keeps their keys apart.
const (
	VariantSinceFour  = "added"      // format 3 did not count these calls
	VariantUnsized    = "unsized"    // likewise, and their bytes are not known
	VariantSuperseded = "superseded" // only format 3 counts these calls, because it did not see what they delegate to
	// VariantEnclosing is for calls that do not count, because they pass a small part of their bytes to a codec.
	// They still show the size of a message. Format 3 counts them, and so does a reader that lacks this variant.
	VariantEnclosing = "enclosing"
)
