package peerio

import (
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
)

type datedConn struct {
	network.Conn
	opened time.Time
}

func (c *datedConn) Stat() network.ConnStats {
	return network.ConnStats{Stats: network.Stats{Opened: c.opened}}
}

// Each stream begins with a greeting RPC. Its GreetingParams.NewConn, which means that the peer may have restarted, is
// set only for the first stream of a new connection.
func TestWhichConnectionIsNew(t *testing.T) {
	openedAt := func(second int64) *datedConn { return &datedConn{opened: time.Unix(second, 0)} }
	first := openedAt(2)
	l := &link{queue: newQueue(new(Options), "peer")}
	for _, step := range []struct {
		name  string
		conn  *datedConn
		isNew bool
	}{
		{"the first stream", first, true},
		{"its replacement", first, false},
		{"an older connection", openedAt(1), false},
		{"the first connection again", first, false},
		{"a later connection", openedAt(3), true},
		{"another in the same tick of the clock", openedAt(3), true},
	} {
		l.greetOn(step.conn)
		l.greet(GreetingParams{Since: farFuture}) // as if the peer opened a stream before the greeting is written
		want := GreetingParams{Since: step.conn.opened, NewConn: step.isNew}
		if b, _, _ := l.take(); b.greeting != want {
			t.Errorf("%s: %+v, want %+v", step.name, b.greeting, want)
		}
	}
}
