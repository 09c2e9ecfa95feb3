package bench

import (
	"bufio"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/msgpath/msgpath/bench/internal/topology"
	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/verdict"
)

// oneCopy is the least that a mesh can cost: each node gets one copy of a message over TLS and computes its
// gossip id. The routes are known beforehand, only the id is allocated, and there is no libp2p.
type oneCopy struct {
	*deliveryTracker
	options  NodeOptions
	topology topology.Graph

	children  [][][]*secureLink // by publisher and node
	conns     []net.Conn
	delivered []atomic.Int64 // by node
	reading   sync.WaitGroup
	batch     atomic.Pointer[batch]
	ids       gossipIDs
	frame     []byte // of Publish
}

// frameHeader has the length of the message that follows.
const frameHeader = 4

func (t *oneCopy) Start(ctx context.Context, messages []*pb.WakuMessage) error {
	return startWhole(ctx, t, messages)
}

func (t *oneCopy) keepsMessages() bool { return false }

func (t *oneCopy) load(b *batch) error {
	t.batch.Store(b)
	return t.ids.load(b, t.options.gossipID)
}

func (t *oneCopy) open(ctx context.Context, messages int, _ []string) error {
	nodes := len(t.topology)
	t.deliveryTracker, t.delivered = newDeliveryTracker(messages, nodes-1), make([]atomic.Int64, nodes)
	config, err := selfSigned()
	if err != nil {
		return fmt.Errorf("bench: make a certificate: %w", err)
	}
	links := make(map[[2]int]*secureLink)
	for a, neighbours := range t.topology {
		for _, b := range neighbours {
			if a < b {
				if links[[2]int{a, b}], links[[2]int{b, a}], err = t.connect(ctx, config); err != nil {
					return fmt.Errorf("bench: connect node %s to %s: %w", memberName(a), memberName(b), err)
				}
			}
		}
	}
	for publisher := range nodes { // breadth first
		children := make([][]*secureLink, nodes)
		for reached, i := []int{publisher}, 0; i < len(reached); i++ {
			for _, n := range t.topology[reached[i]] {
				if !slices.Contains(reached, n) {
					reached, children[reached[i]] = append(reached, n), append(children[reached[i]], links[[2]int{reached[i], n}])
				}
			}
		}
		t.children = append(t.children, children)
	}
	for ends, l := range links {
		t.reading.Go(func() { t.read(ends[0], l) })
	}
	return nil
}

// selfSigned returns the configuration of both ends of a link.
func selfSigned() (*tls.Config, error) {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, err
	}
	const name = "mesh"
	cert := &x509.Certificate{DNSNames: []string{name}, NotAfter: time.Now().Add(longest)}
	der, err := x509.CreateCertificate(rand.Reader, cert, cert, public, private)
	if err == nil {
		cert, err = x509.ParseCertificate(der)
	}
	if err != nil {
		return nil, err
	}
	c := &tls.Config{ServerName: name, RootCAs: x509.NewCertPool(), SessionTicketsDisabled: true, DynamicRecordSizingDisabled: true}
	c.Certificates = []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}
	c.RootCAs.AddCert(cert)
	return c, nil
}

// connect returns the ends of a new link on loopback.
func (t *oneCopy) connect(ctx context.Context, config *tls.Config) (near, far *secureLink, err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, nil, err
	}
	defer listener.Close()
	dialed, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		return nil, nil, err
	}
	t.conns = append(t.conns, dialed)
	accepted, err := listener.Accept()
	if err != nil {
		return nil, nil, err
	}
	t.conns = append(t.conns, accepted)
	near, far = newSecureLink(dialed, config, tls.Client), newSecureLink(accepted, config, tls.Server)
	served := make(chan error, 1)
	go func() { served <- far.secure.HandshakeContext(ctx) }()
	return near, far, errors.Join(near.secure.HandshakeContext(ctx), <-served)
}

// read takes the messages of one link until it is closed.
func (t *oneCopy) read(node int, l *secureLink) {
	frame := make([]byte, frameHeader)
	for {
		if _, err := io.ReadFull(l.secure, frame[:frameHeader]); err != nil {
			return
		}
		size := int(binary.BigEndian.Uint32(frame))
		frame = slices.Grow(frame[:frameHeader], size)[:frameHeader+size]
		if _, err := io.ReadFull(l.secure, frame[frameHeader:]); err != nil || t.take(node, frame) != nil {
			return // the driver misses the message
		}
	}
}

// take delivers a message at a node and sends it on.
func (t *oneCopy) take(node int, frame []byte) error {
	number, ok := t.ids.number(t.options.gossipID(frame[frameHeader:]))
	if !ok {
		return t.ids.verify()
	}
	t.delivered[node].Add(1)
	t.recordArrival(node, Delivery{Index: number, At: time.Now()})
	for _, l := range t.children[number%len(t.topology)][node] {
		if err := l.send(frame); err != nil {
			return err
		}
	}
	return nil
}

//msgpath:uncounted this lower bound has no counters
func (t *oneCopy) Publish(_ context.Context, i int) (err error) {
	if t.frame, err = deterministic.MarshalAppend(append(t.frame[:0], make([]byte, frameHeader)...), t.batch.Load().message(i)); err != nil {
		return err
	}
	binary.BigEndian.PutUint32(t.frame, uint32(len(t.frame)-frameHeader))
	return t.take(i%len(t.topology), t.frame)
}

func (t *oneCopy) Nodes(context.Context) (all []Account, _ error) {
	for i := range t.delivered {
		all = append(all, Account{Node: verdict.Node{Name: memberName(i), Role: verdict.RoleAll, Delivered: int(t.delivered[i].Load())}})
	}
	return all, nil
}

func (t *oneCopy) Flush(context.Context) error         { return nil }
func (t *oneCopy) Losses() []string                    { return nil }
func (t *oneCopy) Verify(context.Context) (int, error) { return 0, t.ids.verify() }

func (t *oneCopy) Close() error {
	for _, c := range t.conns {
		_ = c.Close()
	}
	t.reading.Wait()
	return nil
}

// A secureLink is one end of a TLS connection, and the net.Conn below it, with one system call for all
// records of a message.
type secureLink struct {
	net.Conn
	secure *tls.Conn
	in     *bufio.Reader

	sending sync.Mutex
	records []byte // not nil after the handshake
}

func newSecureLink(c net.Conn, config *tls.Config, side func(net.Conn, *tls.Config) *tls.Conn) *secureLink {
	l := &secureLink{Conn: c, in: bufio.NewReaderSize(c, 64<<10)}
	l.secure = side(l, config)
	return l
}

func (l *secureLink) Read(b []byte) (int, error) { return l.in.Read(b) }

func (l *secureLink) Write(b []byte) (int, error) {
	if l.records == nil {
		return l.Conn.Write(b)
	}
	l.records = append(l.records, b...)
	return len(b), nil
}

func (l *secureLink) send(frame []byte) error {
	l.sending.Lock()
	defer l.sending.Unlock()
	l.records = slices.Grow(l.records[:0], len(frame))
	if _, err := l.secure.Write(frame); err != nil {
		return err
	}
	_ = l.SetWriteDeadline(time.Now().Add(stallTimeout)) // in an open loop, nodes may wait for each other
	_, err := l.Conn.Write(l.records)
	return err
}
