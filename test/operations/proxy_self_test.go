package operations

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/msgpath/msgpath/internal/p2p/slowlink"
)

// dialThroughProxy returns a proxy and the two ends of a connection through it.
func dialThroughProxy(t *testing.T) (p *proxy, from, to net.Conn) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	target, err := net.Listen("tcp4", "127.0.0.1:0")
	must(err)
	defer target.Close()
	p, err = newProxy(slowlink.Link{})
	must(err)
	t.Cleanup(p.close)
	p.setTarget(target.Addr().String())
	from, err = net.Dial("tcp4", p.listener.Addr().String())
	must(err)
	to, err = target.Accept()
	must(err)
	t.Cleanup(func() { _, _ = from.Close(), to.Close() })
	return p, from, to
}

// wantRead reads until conn ends or limit has passed, and checks the data and the error.
func wantRead(t *testing.T, conn net.Conn, limit time.Duration, want string, wantErr error) {
	t.Helper()
	_ = conn.SetReadDeadline(time.Now().Add(limit))
	if got, err := io.ReadAll(conn); string(got) != want || !errors.Is(err, wantErr) {
		t.Fatalf("read %q, %v; want %q, %v", got, err, want, wantErr)
	}
}

func TestStalledProxyLosesNothing(t *testing.T) {
	p, from, to := dialThroughProxy(t)
	p.stall()
	_, _ = io.WriteString(from, "late")
	_ = from.Close()
	wantRead(t, to, pollInterval, "", os.ErrDeadlineExceeded)
	p.resume()
	wantRead(t, to, progressTimeout, "late", nil)
}

func TestSilentProxyHidesClose(t *testing.T) {
	p, from, to := dialThroughProxy(t)
	p.silence()
	_, _ = io.WriteString(from, "lost")
	_ = from.Close()
	wantRead(t, to, pollInterval, "", os.ErrDeadlineExceeded)
	if alive, dead := p.connections(); alive != 0 || dead != 1 {
		t.Errorf("%d connections are alive and %d dead, want 0 and 1", alive, dead)
	}
	p.reset()
	wantRead(t, to, progressTimeout, "", nil)
}
