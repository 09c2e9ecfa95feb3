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

// oneCopyTarget is a Target that gives a lower bound for the cost of the scenario mesh. Each node receives a message
// exactly once, over TLS, and computes its gossipsub message id. Messages follow precomputed spanning trees.
// The only allocation per message is its id, and libp2p is not used.
type oneCopyTarget struct {
	*deliveryTracker
	options  NodeOptions
	topology topology.Graph

	children  [][][]*secureLink // children[p][n] are the links on which node n sends the messages of publisher p
	conns     []net.Conn
	delivered []atomic.Int64 // number of messages delivered at each node
	readers   sync.WaitGroup
	batch     atomic.Pointer[batch]
	ids       gossipIDs
	frame     []byte // buffer that Publish reuses
}

// frameHeaderBytes is the size of a frame's header, which holds the length of the message that follows.
const frameHeaderBytes = 4

func (t *oneCopyTarget) Start(ctx context.Context, messages []*pb.WakuMessage) error {
	return openAndLoadAll(ctx, t, messages)
}

func (t *oneCopyTarget) keepsMessages() bool { return false }

func (t *oneCopyTarget) load(b *batch) error {
	t.batch.Store(b)
	return t.ids.load(b, t.options.gossipID)
}

func (t *oneCopyTarget) open(ctx context.Context, messages int, _ []string) error {
	nodes := len(t.topology)
	t.deliveryTracker = newDeliveryTracker(messages, nodes-1)
	t.delivered = make([]atomic.Int64, nodes)
	config, err := selfSignedConfig()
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
	for publisher := range nodes { // build each publisher's spanning tree, breadth first
		children := make([][]*secureLink, nodes)
		reached := []int{publisher}
		for i := 0; i < len(reached); i++ {
			for _, n := range t.topology[reached[i]] {
				if !slices.Contains(reached, n) {
					reached = append(reached, n)
					children[reached[i]] = append(children[reached[i]], links[[2]int{reached[i], n}])
				}
			}
		}
		t.children = append(t.children, children)
	}
	for ends, l := range links {
		t.readers.Go(func() { t.read(ends[0], l) })
	}
	return nil
}

// selfSignedConfig returns a TLS configuration with a new self-signed certificate, for both ends of a link.
func selfSignedConfig() (*tls.Config, error) {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, err
	}
	const name = "mesh"
	cert := &x509.Certificate{DNSNames: []string{name}, NotAfter: time.Now().Add(maxRunDuration)}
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

// connect opens a TLS connection over loopback TCP, and returns its two ends.
func (t *oneCopyTarget) connect(ctx context.Context, config *tls.Config) (client, server *secureLink, err error) {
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
	client, server = newSecureLink(dialed, config, tls.Client), newSecureLink(accepted, config, tls.Server)
	serverErr := make(chan error, 1)
	go func() { serverErr <- server.tlsConn.HandshakeContext(ctx) }()
	return client, server, errors.Join(client.tlsConn.HandshakeContext(ctx), <-serverErr)
}

// read delivers and forwards the messages that node receives on l, until l is closed.
func (t *oneCopyTarget) read(node int, l *secureLink) {
	frame := make([]byte, frameHeaderBytes)
	for {
		if _, err := io.ReadFull(l.tlsConn, frame[:frameHeaderBytes]); err != nil {
			return
		}
		size := int(binary.BigEndian.Uint32(frame))
		frame = slices.Grow(frame[:frameHeaderBytes], size)[:frameHeaderBytes+size]
		if _, err := io.ReadFull(l.tlsConn, frame[frameHeaderBytes:]); err != nil {
			return
		}
		if err := t.deliverAndForward(node, frame); err != nil {
			return // the run will fail, because the message does not arrive
		}
	}
}

// deliverAndForward delivers the message in frame at node, and sends it to the node's children.
func (t *oneCopyTarget) deliverAndForward(node int, frame []byte) error {
	number, ok := t.ids.number(t.options.gossipID(frame[frameHeaderBytes:]))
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

// Publish encodes message i, and delivers and forwards it at its publisher. The nodes publish round-robin.
//
//msgpath:uncounted this lower bound has no counters
func (t *oneCopyTarget) Publish(_ context.Context, i int) (err error) {
	header := append(t.frame[:0], make([]byte, frameHeaderBytes)...)
	if t.frame, err = deterministicEncoder.MarshalAppend(header, t.batch.Load().message(i)); err != nil {
		return err
	}
	binary.BigEndian.PutUint32(t.frame, uint32(len(t.frame)-frameHeaderBytes))
	return t.deliverAndForward(i%len(t.topology), t.frame)
}

func (t *oneCopyTarget) Nodes(context.Context) (all []Account, _ error) {
	for i := range t.delivered {
		all = append(all, Account{Node: verdict.Node{Name: memberName(i), Role: verdict.RoleAll, Delivered: int(t.delivered[i].Load())}})
	}
	return all, nil
}

func (t *oneCopyTarget) Flush(context.Context) error         { return nil }
func (t *oneCopyTarget) Losses() []string                    { return nil }
func (t *oneCopyTarget) Verify(context.Context) (int, error) { return 0, t.ids.verify() }

func (t *oneCopyTarget) Close() error {
	for _, c := range t.conns {
		_ = c.Close()
	}
	t.readers.Wait()
	return nil
}

// A secureLink is one end of a TLS connection. tlsConn reads and writes through the secureLink itself, which lets send
// collect all TLS records of a message and write them in one system call.
type secureLink struct {
	net.Conn
	tlsConn *tls.Conn
	in      *bufio.Reader

	sendMu  sync.Mutex
	records []byte // TLS records that send is collecting; nil until the first send, so the handshake is not buffered
}

func newSecureLink(c net.Conn, config *tls.Config, newTLSConn func(net.Conn, *tls.Config) *tls.Conn) *secureLink {
	l := &secureLink{Conn: c, in: bufio.NewReaderSize(c, 64<<10)}
	l.tlsConn = newTLSConn(l, config)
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
	l.sendMu.Lock()
	defer l.sendMu.Unlock()
	l.records = slices.Grow(l.records[:0], len(frame))
	if _, err := l.tlsConn.Write(frame); err != nil {
		return err
	}
	// The deadline ends a deadlock: with Options.Rate, nothing limits the messages in flight, so nodes may block on
	// writes to each other.
	_ = l.SetWriteDeadline(time.Now().Add(stallTimeout))
	_, err := l.Conn.Write(l.records)
	return err
}
