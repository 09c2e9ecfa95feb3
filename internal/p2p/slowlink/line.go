package slowlink

import (
	"io"
	"net"
	"sync"
	"time"
)

// A Link describes the path between two hosts. The zero Link is infinitely fast.
type Link struct {
	Delay         time.Duration // one way
	BitsPerSecond int           // in each direction, shared by all connections between the two hosts; 0: no limit
}

// windowBytes returns how many unread bytes a connection buffers before its writer blocks. Like a kernel's socket
// buffers, the window grows with the bandwidth-delay product.
func (l Link) windowBytes() int {
	if l.BitsPerSecond == 0 {
		return 4 << 20
	}
	return 128<<10 + int(2*l.Delay.Seconds()*float64(l.BitsPerSecond)/8)
}

// A Line is one direction of a link. The connections that use it share its bandwidth. The zero Line is
// infinitely fast.
type Line struct {
	mu           sync.Mutex
	link         Link
	busyUntil    time.Time // when all bytes written so far will have been sent
	bytesWritten uint64
}

// NewLine returns a Line with the delay and bandwidth of l.
func NewLine(l Link) *Line { return &Line{link: l} }

// Set changes the link for all bytes that are written from now on.
func (l *Line) Set(link Link) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.link = link
}

// Link returns the line's current delay and bandwidth.
func (l *Line) Link() Link {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.link
}

// Bytes returns how many bytes were written to the line.
func (l *Line) Bytes() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bytesWritten
}

// transmit queues the given number of bytes, and returns the times at which the last of them will be sent and arrive.
func (l *Line) transmit(bytes int) (departure, arrival time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.bytesWritten += uint64(bytes)
	departure = time.Now()
	if l.link.BitsPerSecond > 0 {
		if l.busyUntil.After(departure) {
			departure = l.busyUntil
		}
		departure = departure.Add(time.Duration(8*bytes) * time.Second / time.Duration(l.link.BitsPerSecond))
		l.busyUntil = departure
	}
	return departure, departure.Add(l.link.Delay)
}

// Splice forwards the bytes that it reads from a to b over the line aToB, and those from b to a over bToA. When either
// connection ends, it closes both and returns.
func Splice(a, b net.Conn, aToB, bToA *Line) {
	near, far := Pipe(aToB, bToA, a.RemoteAddr(), b.RemoteAddr())
	var copying sync.WaitGroup
	for _, pair := range [][2]net.Conn{{a, near}, {near, a}, {b, far}, {far, b}} {
		copying.Go(func() {
			_, _ = io.Copy(pair[1], pair[0])
			_ = pair[1].Close()
		})
	}
	copying.Wait()
}
