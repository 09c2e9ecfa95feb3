package verdict

// A HeapRise says by how much a change has raised the peak live heap of a benchmark.
type HeapRise struct {
	Benchmark  string
	Iterations int
	Bytes      float64
}

// A HeapGrowth is a line that no longer copies a small part of a large buffer, and with which the live heap of a
// benchmark grows with each message: the part keeps its buffer alive.
type HeapGrowth struct {
	// ID names the growth in the accept list of msgpath-trace.yaml, such as "heap udp.handlePacket". It never equals the
	// ID of an [AliasCopy] or an [AliasUse], so a user who has accepted those still learns of the growth.
	ID       string
	Accepted string // the reason given in the accept list, if the list has ID

	Line    CodeLine // the line in the changed code
	Finding string   // as in [AliasCopy]
	Rise    HeapRise
}
