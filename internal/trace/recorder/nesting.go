package recorder

// Decoders call decoders, and encoders call encoders. Ranks decide which of them counts. An event
// inside one of the same or a lower rank is a part of it, which the analysis sees from its call stack.
// An event does not count if one of a lower rank is counted inside of it.
const (
	RankCodec      = 1 + iota // generated, or named with its package
	RankWrapper               // has the flag Wrapper
	RankOwnWrapper            // has the flag OwnWrapper
)

func rankOf(flags int) int64 {
	switch {
	case flags&OwnWrapper != 0:
		return RankOwnWrapper
	case flags&Wrapper != 0:
		return RankWrapper
	}
	return RankCodec
}

// nesting is the state of a goroutine's events of one kind.
type nesting struct {
	depth uint32 // events in progress, see hasDepth
	rank  int64  // of the innermost of them; 0 if it is not known

	// Bytes of finished events:
	byCodecs    int64 // of RankCodec
	byWrappers  int64 // of RankCodec and RankWrapper
	byOldCodecs int64 // of RankCodec, without the flag SinceFour
}

// The result of [Begin] has the clock, which is 0 if nothing is to be recorded, and the nesting before the event.
const (
	callClock = iota
	callRank
	callByCodecs
	callByWrappers
	callByOldCodecs
	CallWords
)

// hasDepth reports whether the work inside of an event is kept apart in the search for repeats. Most
// methods that only have the shape of a codec delegate, and would hide a repeat of what they call.
func hasDepth(flags int) bool { return flags&SinceFour == 0 || rankOf(flags) == RankCodec }

func (s *nesting) enter(flags int) (call [CallWords]int64) {
	isNestedMessage := flags&(Decode|Encode) != 0 && s.rank == rankOf(flags)
	if isNestedMessage && flags&SinceFour != 0 {
		return call // the analysis would discard it, and a message may have thousands
	}
	call = [CallWords]int64{clock(), s.rank, s.byCodecs, s.byWrappers, s.byOldCodecs}
	s.rank = rankOf(flags)
	if flags&Undeferred != 0 {
		s.rank = 0 // or all events after a panic would seem to be inside of this one
	}
	if hasDepth(flags) {
		s.depth++
	}
	return call
}

func (s *nesting) leave(call [CallWords]int64, flags int) {
	s.rank = call[callRank]
	if hasDepth(flags) {
		s.depth--
	}
}

// settle accounts for a finished event of n bytes. It returns how to record it, or false if what the
// event has called stands for it in every format.
func (s *nesting) settle(call [CallWords]int64, flags int, n int64) (variant string, isRecorded bool) {
	isSinceFour := flags&SinceFour != 0
	countedBefore := !isSinceFour // by format 3
	delegated := int64(0)         // bytes of the events of lower ranks inside of it
	switch rankOf(flags) {
	case RankCodec:
		s.byCodecs += n
		s.byWrappers += n
		if countedBefore {
			s.byOldCodecs += n
		}
	case RankWrapper:
		delegated = s.byCodecs - call[callByCodecs]
		countedBefore = countedBefore && !covers(s.byOldCodecs-call[callByOldCodecs], n)
		if !covers(delegated, n) {
			s.byWrappers = call[callByWrappers] + n
		}
	case RankOwnWrapper:
		delegated = s.byWrappers - call[callByWrappers]
	}
	switch {
	case covers(delegated, n):
		return VariantSuperseded, countedBefore
	case delegated > 0:
		// Format 3 counts this variant unless the label says otherwise.
		return VariantEnclosing, countedBefore || isSinceFour
	case flags&Unsized != 0:
		// It is a part of any event around it, so its own parts must not displace that event.
		s.byCodecs = call[callByCodecs]
		s.byWrappers = call[callByWrappers]
		return VariantUnsized, true
	case !countedBefore:
		return VariantSinceFour, true
	}
	return "", true
}

// covers reports whether inner events have enough of the bytes of an outer one to show the size of the message.
// Format 3 counted the outer one unless they had.
func covers(inner, outer int64) bool { return inner > 0 && 2*inner >= outer }
