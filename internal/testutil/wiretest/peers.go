package wiretest

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"testing"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
)

// Open connects two hosts and opens a stream between them, which is reset when the test ends.
func Open(t testing.TB, from, to host.Host, id protocol.ID) network.Stream {
	t.Helper()
	p2ptest.Connect(t, from, to)
	ctx := p2ptest.Deadline(t)
	st, err := from.NewStream(ctx, to.ID(), id)
	if err != nil {
		t.Fatal(err)
	}
	context.AfterFunc(ctx, func() { _ = st.Reset() })
	return st
}

// Send writes bytes to a stream.
func Send(t testing.TB, st network.Stream, b []byte) {
	t.Helper()
	if _, err := st.Write(b); err != nil {
		t.Fatal(err)
	}
}

// Receive reads st to its end, as js-waku does. The stream must hold exactly one frame, whose content Receive returns.
func Receive(t testing.TB, st network.Stream) []byte {
	t.Helper()
	b, err := io.ReadAll(st)
	size, n := binary.Uvarint(b)
	if err != nil || n <= 0 || size != uint64(len(b)-n) {
		t.Fatalf("got %d bytes that begin %.16x and error %v, want one frame and the end", len(b), b, err)
	}
	_ = st.Close()
	return b[n:]
}

// Ask sends a request and returns the response. Like nwaku and go-waku, it does not close the stream for writing
// while it waits.
func Ask(t testing.TB, from, to host.Host, id protocol.ID, request Fields) Parsed {
	t.Helper()
	st := Open(t, from, to, id)
	Send(t, st, request.Frame())
	return Parse(t, Receive(t, st))
}

// Answer makes h serve the protocol id. For each request, it calls respond and sends the result as the response.
func Answer(t testing.TB, h host.Host, id protocol.ID, respond func(request Parsed) Fields) {
	h.SetStreamHandler(id, func(st network.Stream) {
		defer st.Close()
		_, _ = st.Write(respond(Parse(t, readFrame(t, st))).Frame())
	})
}

func readFrame(t testing.TB, r io.Reader) []byte {
	in := bufio.NewReader(r)
	size, err := binary.ReadUvarint(in)
	b := make([]byte, size)
	if err == nil {
		_, err = io.ReadFull(in, b)
	}
	if err != nil {
		t.Errorf("read request: %v", err)
	}
	return b
}

// A Part is a component, such as a server or a client, that runs until it is closed.
type Part interface {
	Run(context.Context) error
	Ready() <-chan struct{}
	Close() error
}

// Run runs p until the test ends, and returns when p is ready.
func Run(t testing.TB, p Part) {
	t.Helper()
	runErr := make(chan error, 1)
	go func() { runErr <- p.Run(context.Background()) }()
	t.Cleanup(func() {
		if err := errors.Join(p.Close(), <-runErr); err != nil {
			t.Errorf("run: %v", err)
		}
	})
	<-p.Ready()
}
