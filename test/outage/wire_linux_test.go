package outage

import (
	"encoding/binary"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// The namespace has loopback and one TUN device with the address 10.77.0.1/16. A packet for 10.77.N.2 crosses wire N,
// a simulated link, and comes back with source and destination swapped, which leaves its checksums valid.
var (
	tun       *os.File
	wires     sync.Map // *wire by N
	wireCount atomic.Int32
)

func setUpNetwork() error {
	const name = "wires"
	device, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("open /dev/net/tun: %w", err)
	}
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(socket)
	for _, step := range []struct {
		fd      int
		request uint
		name    string
		flags   uint16
		address []byte
	}{
		{fd: device, request: unix.TUNSETIFF, name: name, flags: unix.IFF_TUN | unix.IFF_NO_PI},
		{fd: socket, request: unix.SIOCSIFADDR, name: name, address: []byte{10, 77, 0, 1}},
		{fd: socket, request: unix.SIOCSIFNETMASK, name: name, address: []byte{255, 255, 0, 0}},
		{fd: socket, request: unix.SIOCSIFFLAGS, name: name, flags: unix.IFF_UP},
		{fd: socket, request: unix.SIOCSIFFLAGS, name: "lo", flags: unix.IFF_UP},
	} {
		value, err := unix.NewIfreq(step.name)
		if err != nil {
			return err
		}
		value.SetUint16(step.flags)
		if step.address != nil {
			err = value.SetInet4Addr(step.address)
		}
		if err == nil {
			err = unix.IoctlIfreq(step.fd, step.request, value)
		}
		if err != nil {
			return fmt.Errorf("configure %s with ioctl %#x: %w", step.name, step.request, err)
		}
	}
	tun = os.NewFile(uintptr(device), name)
	go route()
	return nil
}

// route hands each packet to its wire.
func route() {
	const source, destination, transport = 12, 16, 20 // offsets in an IPv4 packet without options
	for buffer := make([]byte, 1<<16); ; {
		n, err := tun.Read(buffer)
		if err != nil {
			panic(err)
		}
		found, ok := wires.Load(int32(buffer[destination+2]))
		if !ok || n < transport+4 || buffer[0] != 0x45 {
			continue
		}
		w := found.(*wire)
		if w.down.Load() {
			continue
		}
		data := slices.Concat(buffer[:source], buffer[destination:transport], buffer[source:destination], buffer[transport:n])
		if port := int(binary.BigEndian.Uint16(data[transport+2:])); port == w.to.port {
			w.forward.carry(data)
		} else {
			w.back.carry(data)
		}
	}
}

// A wire is a simulated link to a listening node.
type wire struct {
	number        int32
	to            *node
	forward, back *lane
	down          atomic.Bool // every packet is dropped
}

func wireTo(to *node, delay time.Duration, bitsPerSecond int) *wire {
	w := &wire{number: wireCount.Add(1), to: to, forward: newLane(delay, bitsPerSecond), back: newLane(delay, bitsPerSecond)}
	wires.Store(w.number, w)
	return w
}

// peerFlag returns the flag with which a node dials over the wire.
func (w *wire) peerFlag(transport string) string {
	return fmt.Sprintf("--peer=/ip4/10.77.%d.2"+transport+"/p2p/%s", w.number, w.to.port, w.to.id)
}

// interrupt drops all packets for a time.
func (w *wire) interrupt(d time.Duration) {
	w.down.Store(true)
	time.Sleep(d)
	w.down.Store(false)
}

// A lane is one direction of a wire. It queues up to a second of traffic and drops the rest.
type lane struct {
	delay, perByte time.Duration
	idleAt         time.Time // when the queue will be empty
	inFlight       chan packet
}

type packet struct {
	data    []byte
	arrival time.Time
}

func newLane(delay time.Duration, bitsPerSecond int) *lane {
	l := &lane{delay: delay, perByte: 8 * time.Second / time.Duration(bitsPerSecond), inFlight: make(chan packet, 4096)}
	go func() {
		for p := range l.inFlight {
			time.Sleep(time.Until(p.arrival))
			_, _ = tun.Write(p.data) // a failure is a lost packet
		}
	}()
	return l
}

func (l *lane) carry(data []byte) {
	queued := max(time.Until(l.idleAt), 0)
	if queued > time.Second {
		return
	}
	l.idleAt = time.Now().Add(queued + time.Duration(len(data))*l.perByte)
	l.inFlight <- packet{data, l.idleAt.Add(l.delay)}
}
