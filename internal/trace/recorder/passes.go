//go:build go1.24

package recorder

// A pass is one top-level JSON value that a goroutine reads or writes in steps, such as calls of ReadToken and
// UnmarshalDecode. All its steps are one event. The goroutine keeps the totals, because a field in each decoder would
// change the size of its allocation.
//
// A pass also ends when its goroutine begins a message. With --per handle, each element here is an event of its own:
//
//	for dec.ReadToken(); dec.PeekKind() != ']'; {
//		json.UnmarshalDecode(dec, &order)
//		handle(order)
//	}
type pass struct {
	stream        uint64 // identityOf the decoder or encoder
	messagesBegun uint64 // local.messagesBegun when the pass began
	lastStep      int64  // when the latest step began, or inStep
	counter       uint64 // 0 until the event is counted
	uncounted     int    // bytes of the steps so far, until they reach the minimum size
}

// inStep marks a pass while one of its steps runs. It is later than any time, so the pass is never the idlest.
const inStep = 1<<63 - 1

// BeginStep is like [Begin], for a call that advances stream. isFirst is true if the stream is between two top-level
// values. A call inside another step of the same stream, as in an UnmarshalJSONFrom, is a part of that step.
func BeginStep(flags int, stream any, isFirst bool) (call [CallWords]int64) {
	if words == nil {
		return call
	}
	g := goroutine()
	identity := identityOf(stream)
	p := g.passOf(identity)
	if p.lastStep == inStep { // either stream is in a step, or four others are and leave no room for it
		return call
	}
	if isFirst || p.stream != identity || p.messagesBegun != g.messagesBegun {
		*p = pass{stream: identity, messagesBegun: g.messagesBegun}
	}
	p.lastStep = inStep
	return Begin(flags)
}

// EndStep ends a step of n bytes. The pass is counted as soon as it reaches the minimum size, because a reader may
// stop anywhere.
func EndStep(call [CallWords]int64, label string, flags int, stream any, n int) {
	if call[callClock] == 0 {
		return
	}
	g := goroutine()
	p := g.passOf(identityOf(stream))
	p.lastStep = call[callClock]
	isCounted := p.counter != 0 && load(&words[p.counter+CounterWindow]) == load(&recording)
	if !isCounted {
		p.uncounted += n
		p.counter = End(call, label, flags, p.uncounted, nil, 0)
		if Wanted(p.uncounted) {
			p.uncounted = 0
		}
		return
	}
	s := &g.nestings[flags&(Decode|Encode)]
	s.leave(call, flags)
	s.settle(call, flags, int64(n))
	count(p.counter, 0, n)
	addTime(p.counter, n, clock()-call[callClock])
}

// passOf returns the goroutine's pass over a stream, or else the pass that has been idle the longest.
func (g *local) passOf(stream uint64) *pass {
	idlest := &g.passes[0]
	for i := range g.passes {
		switch p := &g.passes[i]; {
		case p.stream == stream:
			return p
		case p.lastStep < idlest.lastStep:
			idlest = p
		}
	}
	return idlest
}
