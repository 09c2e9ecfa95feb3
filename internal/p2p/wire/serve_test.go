package wire

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"

	"github.com/msgpath/msgpath/internal/testutil/leaktest"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/internal/testutil/wiretest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

const echo = "/test/echo"

// serveEcho returns a client and a server that answers with the request, or with the text of its error.
func serveEcho(t *testing.T, timeout time.Duration, l *Limiter) (client, server host.Host, stop func()) {
	t.Helper()
	client, server = p2ptest.Host(t), p2ptest.Host(t)
	stop = Serve(t.Context(), server, Service{
		Protocol: echo, MaxRequest: 100, Timeout: timeout, Limiter: l,
		Respond: func(_ context.Context, req Request, w io.Writer) error {
			if req.Err != nil {
				req.Body = []byte(req.Err.Error())
			}
			return WriteFrame(w, req.Body)
		},
	})
	t.Cleanup(stop)
	p2ptest.Connect(t, client, server)
	return client, server, stop
}

// openSilent opens a stream that the server knows of and that has no request yet.
func openSilent(t *testing.T, client, server host.Host) network.Stream {
	st := wiretest.Open(t, client, server, echo)
	wiretest.Send(t, st, nil) // completes the protocol negotiation
	return st
}

// A connection may keep one stream that has sent nothing. That stream outlasts the timeout, does not count against
// the rate limit, and still works. Other silent streams are reset.
func TestSilentStream(t *testing.T) {
	t.Parallel()
	client, server, _ := serveEcho(t, time.Second, NewLimiter(1e-9, 1))
	streams := []network.Stream{openSilent(t, client, server), openSilent(t, client, server)}
	type end struct {
		stream int
		bytes  []byte
		err    error
	}
	ended := make(chan end, len(streams))
	for i, st := range streams {
		go func() {
			b, err := io.ReadAll(st)
			ended <- end{i, b, err}
		}()
	}
	first := <-ended
	if !errors.Is(first.err, network.ErrReset) {
		t.Fatalf("%+v, want a reset: js-waku goes on using a stream that is only closed", first)
	}
	if _, err := io.ReadAll(openSilent(t, client, server)); !errors.Is(err, network.ErrReset) { // another timeout passes
		t.Fatalf("a third silent stream: %v", err)
	}
	wiretest.Send(t, streams[1-first.stream], []byte("\x02hi"))
	if got := <-ended; got.err != nil || string(got.bytes) != "\x02hi" {
		t.Errorf("the kept stream: %q, %v", got.bytes, got.err)
	}
}

// A client that writes its whole request before it reads gets the refusal, however large the request is
// compared with the muxer's window.
func TestRefusalReachesClientThatIsStillWriting(t *testing.T) {
	t.Parallel()
	client, server, _ := serveEcho(t, time.Minute, NewLimiter(1e-9, 1))
	for _, want := range []string{"frame of 1048576 bytes, at most 100", "rate limit"} {
		st := wiretest.Open(t, client, server, echo)
		wiretest.Send(t, st, make(wiretest.Fields, 1<<20).Frame())
		if got := string(wiretest.Receive(t, st)); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestExchange(t *testing.T) {
	t.Parallel()
	client, server, stop := serveEcho(t, time.Hour, nil)
	ctx := p2ptest.Deadline(t)
	if got, err := Exchange(ctx, client, server.ID(), echo, []byte("hi"), 2); err != nil || string(got) != "hi" {
		t.Errorf("got %q, %v", got, err)
	}
	if _, err := Exchange(ctx, client, server.ID(), echo, []byte("hi"), 1); !errors.Is(err, ErrMalformed) {
		t.Errorf("a response over the limit: %v", err)
	}
	if _, err := Exchange(ctx, client, server.ID(), "/test/other", nil, 1); !errors.Is(err, ErrNoStream) {
		t.Errorf("another protocol: %v", err)
	}

	silent := openSilent(t, client, server)
	stop()
	if _, err := io.ReadAll(silent); err == nil {
		t.Error("a silent stream was closed as if answered")
	}
}

func TestCheckID(t *testing.T) {
	for got, ok := range map[string]bool{"id": true, "N/A": true, "": true, "other": false} {
		if err := CheckID(got, "id"); (err == nil) != ok {
			t.Errorf("%q: %v", got, err)
		}
	}
}
