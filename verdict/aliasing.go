package verdict

// Aliasing is the result of the aliasing check of msgpath check, which runs the tests and benchmarks of one
// version of the code and looks for uses of bytes that are no longer valid.
type Aliasing struct {
	Unchecked string // why nothing was examined; if it is set, only Copies and Strict may be too

	Packages, Tests, Benchmarks int // numbers of packages, tests and benchmarks that ran and were watched
	AllTests                    int // number of tests that those packages have, or 0 if it is not known

	// Places is the number of source lines whose bytes were watched.
	//
	// Deprecated: It counts unchanged code too, and no verdict shows it. Use Copies.
	Places int

	Limitations []string // what was left out, one clause each
	Partial     bool     // some tests did not run, so a missing use proves nothing

	Uses  []AliasUse
	Heaps []AliasHeap

	Copies []AliasCopy // one for each function and origin of bytes that the change newly shares
	Strict bool        // a finding that needs a review fails the check, unless it is accepted
}

// An AliasUse is an access to bytes after they stopped being valid, or after they became shared.
type AliasUse struct {
	ID       string // name of the use in the accept list of msgpath-trace.yaml
	Accepted string // the reason in that list, if the use is accepted

	// Kind is "uncopied" for bytes that the base copied, "reused" for bytes that it allocated for each
	// use, and else "pool", "bufio", "argument" or "string".
	Kind string
	// After is "put", "advanced", "returned", "overwritten", "changed", "written" or "shared".
	After string

	Sporadic bool // a repeat of the run did not show it

	Lent, Released, Used CodeLine // Released is empty if the code that changed the bytes is not known
	Changed              CodeLine // a changed line in one of their call stacks, if any
}

// A CodeLine is a line of source, with what identifies it in another state of the code.
type CodeLine struct {
	At       string // position, such as relay/send.go:31
	Function string
	Text     string
}

// AliasHeap is the largest live heap of a benchmark in which a line keeps a small part of a large buffer.
type AliasHeap struct {
	Benchmark string
	At        string  // position of that line
	Bytes     float64 // live bytes per iteration
}
