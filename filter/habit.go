package filter

import (
	"strings"

	"github.com/libp2p/go-libp2p/core/network"
	"golang.org/x/time/rate"
)

// A readHabit says whether a client reads all pushes on a stream or only the first. No one way of pushing suits all
// clients. go-waku reads one push from a stream and discards the rest, so it needs a stream per push. But js-waku
// accepts only 100 streams on a connection, and nwaku only 10 at once.
type readHabit uint8

const (
	habitUnknown     readHabit = iota // no stream has been opened yet
	readsAll                          // the client reads until the stream ends
	readsOne                          // the client reads one push and closes the stream
	presumedReadsAll                  // treated as readsAll; becomes readsOne if the client closes a stream

	// needsProbe becomes readsOne if the client closes the first stream within Options.Probe, else presumedReadsAll.
	needsProbe
)

// guessHabit guesses a client's readHabit from its stream multiplexer and its libp2p agent string. The guess can be
// wrong, because applications can change that string.
func (s *Server) guessHabit(c network.Conn) readHabit {
	stored, _ := s.host.Peerstore().Get(c.RemotePeer(), "AgentVersion") // an error means that no agent string is known
	agent, _ := stored.(string)
	return habitOf(string(c.ConnState().StreamMultiplexer), agent, s.opts.Probe > 0)
}

func habitOf(muxer, agent string, canProbe bool) readHabit {
	if strings.HasPrefix(muxer, "/mplex/") { // js-waku supports only mplex, and go-waku does not support it
		return readsAll
	}
	if strings.HasPrefix(agent, "go-waku") {
		return readsOne
	}
	for _, known := range [...]string{"js-waku", "nwaku", "logos-delivery", "msgpath"} {
		if strings.HasPrefix(agent, known) {
			return readsAll
		}
	}
	if canProbe {
		return needsProbe
	}
	return presumedReadsAll
}

// Limits on how fast streams to a go-waku client are opened. go-waku accepts a burst of 20 streams and then 15 a
// second, and resets any others. These limits are lower, because streams do not arrive as evenly as they are opened.
const (
	maxStreamRate  = 14 // streams a second
	maxStreamBurst = 15
)

func newStreamLimiter() *rate.Limiter { return rate.NewLimiter(maxStreamRate, maxStreamBurst) }
