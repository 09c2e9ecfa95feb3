package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/msgpath/msgpath/internal/p2p/slowlink"
)

// linkRange is a parsed Options.Link, such as "20-50ms,20Mbit": the delays and bandwidth of simulated links.
type linkRange struct {
	minDelay, maxDelay time.Duration // range of the one-way delay
	bitsPerSecond      int           // 0 means no limit
}

// maxLinkDelay is low enough that the nodes can finish their handshakes within stallTimeout, the limit for starting.
const maxLinkDelay = time.Second

var (
	linkSyntax = regexp.MustCompile(`^(?:([0-9.]+)([a-zµ]*)-)?([0-9.]+)([a-zµ]*)(?:,([0-9.]+)([kMG])bit)?$`)
	rateUnits  = map[string]float64{"k": 1e3, "M": 1e6, "G": 1e9}
)

func parseLink(text string) (l linkRange, err error) {
	bad := func(why string) error { return fmt.Errorf("--link %q: %s", text, why) }
	const syntax = "want DELAY[,RATE], such as 30ms or 20-50ms,20Mbit; a rate is in kbit, Mbit or Gbit"
	m := linkSyntax.FindStringSubmatch(text)
	if m == nil {
		return l, bad(syntax)
	}
	var errs [3]error
	l.maxDelay, errs[0] = time.ParseDuration(m[3] + m[4])
	l.minDelay = l.maxDelay
	if m[1] != "" {
		l.minDelay, errs[1] = time.ParseDuration(m[1] + cmp.Or(m[2], m[4]))
	}
	var rate float64
	if m[5] != "" {
		rate, errs[2] = strconv.ParseFloat(m[5], 64)
		rate *= rateUnits[m[6]]
	}
	switch {
	case errors.Join(errs[:]...) != nil:
		return l, bad(syntax)
	case l.minDelay > l.maxDelay || l.maxDelay > maxLinkDelay:
		return l, bad(fmt.Sprintf("want the lower delay first, and none above %v", maxLinkDelay))
	case m[5] != "" && (rate < 1e5 || rate > 1e12):
		return l, bad("want a rate from 100kbit to 1000Gbit, or none")
	}
	l.bitsPerSecond = int(rate)
	return l, nil
}

// slowLinks puts a simulated link into each connection between the nodes of a run. With a nil *slowLinks, the
// nodes connect directly.
type slowLinks struct {
	linkRange
	random *rand.Rand // picks each link's delay; runs with the same seed get the same delays

	lines     []*slowlink.Line // two for each link, one for each direction
	listeners []manet.Listener
	splicing  sync.WaitGroup // goroutines that carry a connection's bytes over its link
}

// newSlowLinks returns the links of one run, or nil if o.Link is empty. o must be valid.
func (o Options) newSlowLinks() *slowLinks {
	if o.Link == "" {
		return nil
	}
	l, _ := parseLink(o.Link)
	return &slowLinks{linkRange: l, random: rand.New(rand.NewPCG(o.Seed, 0))}
}

// openLinkTo starts a proxy that forwards one connection to target over a simulated link, and returns the proxy's
// address. If s is nil, it returns target.
func (s *slowLinks) openLinkTo(target peer.AddrInfo) (peer.AddrInfo, error) {
	if s == nil {
		return target, nil
	}
	l, err := manet.Listen(multiaddr.StringCast("/ip4/127.0.0.1/tcp/0"))
	if err != nil {
		return target, fmt.Errorf("bench: open a link: %w", err)
	}
	link := slowlink.Link{
		Delay:         s.minDelay + time.Duration(s.random.Int64N(int64(s.maxDelay-s.minDelay)+1)),
		BitsPerSecond: s.bitsPerSecond,
	}
	forth, back := slowlink.NewLine(link), slowlink.NewLine(link)
	s.lines = append(s.lines, forth, back)
	s.listeners = append(s.listeners, l)
	s.splicing.Go(func() {
		accepted, err := l.Accept()
		if err != nil {
			return
		}
		dialed, err := manet.Dial(target.Addrs[0])
		if err != nil { // the dialing node reports the failure
			_ = accepted.Close()
			return
		}
		slowlink.Splice(accepted, dialed, forth, back)
	})
	return peer.AddrInfo{ID: target.ID, Addrs: []multiaddr.Multiaddr{l.Multiaddr()}}, nil
}

// A dialer can connect to a peer. Both this project's nodes and bare gossipsub nodes are dialers.
type dialer interface {
	Connect(context.Context, peer.AddrInfo) error
}

// connect connects the node from to the peer to, over a new simulated link unless s is nil.
func (s *slowLinks) connect(ctx context.Context, from dialer, to peer.AddrInfo) error {
	to, err := s.openLinkTo(to)
	if err != nil {
		return err
	}
	return from.Connect(ctx, to)
}

// bytesCarried returns how many bytes all links have carried, in both directions.
func (s *slowLinks) bytesCarried() (sum uint64) {
	if s != nil {
		for _, l := range s.lines {
			sum += l.Bytes()
		}
	}
	return sum
}

// close closes the listeners and waits for the connections to end. The nodes must have stopped.
func (s *slowLinks) close() {
	if s != nil {
		for _, l := range s.listeners {
			_ = l.Close()
		}
		s.splicing.Wait()
	}
}
