package filter

import (
	"strings"

	"github.com/libp2p/go-libp2p/core/network"
	"golang.org/x/time/rate"
)

// A habit is how a client reads pushes. No one way suits all: go-waku reads one push from a stream and
// discards the rest, js-waku takes only 100 streams on a connection, and nwaku 10 at once.
type habit uint8

const (
	undecided   habit = iota // before the first stream
	readsAll                 // it reads until the stream ends
	readsOne                 // it reads one push and closes the stream
	presumedAll              // readsAll until it closes a stream
	toProbe                  // readsOne if it closes the first stream within Options.Probe, or else presumedAll
)

// guessHabit judges a client by its muxer and its agent string, which applications can change.
func (s *Server) guessHabit(c network.Conn) habit {
	stored, _ := s.host.Peerstore().Get(c.RemotePeer(), "AgentVersion") // an error means none
	agent, _ := stored.(string)
	return habitOf(string(c.ConnState().StreamMultiplexer), agent, s.opts.Probe > 0)
}

func habitOf(muxer, agent string, probe bool) habit {
	if strings.HasPrefix(muxer, "/mplex/") { // js-waku's only muxer, which go-waku lacks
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
	if probe {
		return toProbe
	}
	return presumedAll
}

// go-waku resets a server's streams beyond 15 a second after a burst of 20. The pace stays below that,
// because streams do not arrive as evenly as they are opened.
const (
	paceRate  = 14
	paceBurst = 15
)

func newPace() *rate.Limiter { return rate.NewLimiter(paceRate, paceBurst) }
