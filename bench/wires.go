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

	"github.com/msgpath/msgpath/internal/slowlink"
)

// linkRange is a parsed Options.Link.
type linkRange struct {
	least, most   time.Duration // delay one way
	bitsPerSecond int           // 0: no limit
}

// longestDelay leaves a run the time for its handshakes before it counts as stalled.
const longestDelay = time.Second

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
	l.most, errs[0] = time.ParseDuration(m[3] + m[4])
	if l.least = l.most; m[1] != "" {
		l.least, errs[1] = time.ParseDuration(m[1] + cmp.Or(m[2], m[4]))
	}
	var rate float64
	if m[5] != "" {
		rate, errs[2] = strconv.ParseFloat(m[5], 64)
		rate *= rateUnits[m[6]]
	}
	switch {
	case errors.Join(errs[:]...) != nil:
		return l, bad(syntax)
	case l.least > l.most || l.most > longestDelay:
		return l, bad(fmt.Sprintf("want the lower delay first, and none above %v", longestDelay))
	case m[5] != "" && (rate < 1e5 || rate > 1e12):
		return l, bad("want a rate from 100kbit to 1000Gbit, or none")
	}
	l.bitsPerSecond = int(rate)
	return l, nil
}

// wires puts a slow link into each connection between the nodes of a run. A nil *wires leaves them direct.
type wires struct {
	linkRange
	random *rand.Rand // the same delays for all runs of a seed

	lines     []*slowlink.Line
	listeners []manet.Listener
	splicing  sync.WaitGroup
}

// wires returns those of one run. Validate has passed o.
func (o Options) wires() *wires {
	if o.Link == "" {
		return nil
	}
	l, _ := parseLink(o.Link)
	return &wires{linkRange: l, random: rand.New(rand.NewPCG(o.Seed, 0))}
}

// to returns the address under which one connection reaches a peer.
func (w *wires) to(p peer.AddrInfo) (peer.AddrInfo, error) {
	if w == nil {
		return p, nil
	}
	l, err := manet.Listen(multiaddr.StringCast("/ip4/127.0.0.1/tcp/0"))
	if err != nil {
		return p, fmt.Errorf("bench: open a link: %w", err)
	}
	link := slowlink.Link{Delay: w.least + time.Duration(w.random.Int64N(int64(w.most-w.least)+1)), BitsPerSecond: w.bitsPerSecond}
	forth, back := slowlink.NewLine(link), slowlink.NewLine(link)
	w.lines, w.listeners = append(w.lines, forth, back), append(w.listeners, l)
	w.splicing.Go(func() {
		near, err := l.Accept()
		if err != nil {
			return
		}
		far, err := manet.Dial(p.Addrs[0])
		if err != nil { // the node that dials reports it
			_ = near.Close()
			return
		}
		slowlink.Splice(near, far, forth, back)
	})
	return peer.AddrInfo{ID: p.ID, Addrs: []multiaddr.Multiaddr{l.Multiaddr()}}, nil
}

// A dialer is a node or bare gossipsub.
type dialer interface {
	Connect(context.Context, peer.AddrInfo) error
}

// connect has one node dial another.
func (w *wires) connect(ctx context.Context, from dialer, to peer.AddrInfo) error {
	to, err := w.to(to)
	if err != nil {
		return err
	}
	return from.Connect(ctx, to)
}

// bytes returns what all links have carried, in both directions.
func (w *wires) bytes() (sum uint64) {
	if w != nil {
		for _, l := range w.lines {
			sum += l.Bytes()
		}
	}
	return sum
}

// close waits for the ends of the connections. The nodes have stopped.
func (w *wires) close() {
	if w != nil {
		for _, l := range w.listeners {
			_ = l.Close()
		}
		w.splicing.Wait()
	}
}
