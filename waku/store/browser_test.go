package store

import (
	"bytes"
	"slices"
	"testing"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/msgpath/msgpath/internal/p2p/wire"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/internal/testutil/wiretest"
)

// mplexConn claims to use mplex, by which the Server recognizes js-waku.
type mplexConn struct{ network.Conn }

func (mplexConn) ConnState() network.ConnectionState {
	return network.ConnectionState{StreamMultiplexer: "/mplex/6.7.0"}
}

// js-waku reads responses of up to 4 MiB, in which 27 of these messages fit.
func TestPagesOverMplexFitJSWaku(t *testing.T) {
	t.Parallel()
	f := start(t, rows(30, 149<<10), Options{})
	conn := mplexConn{f.client.Network().ConnsToPeer(f.host.ID())[0]}
	for name, tt := range map[string]struct {
		request wiretest.Fields
		want    []int
		cursor  int
	}{
		"forward":  {forward, span(0, 26), 26},
		"backward": {backward, span(3, 29), 3},
	} {
		var frame bytes.Buffer
		body := slices.Clone(tt.request).Varint(2, 1).Varint(53, 100)
		if err := f.respond(p2ptest.Deadline(t), wire.Request{Conn: conn, Body: body}, &frame); err != nil || frame.Len() > 4<<20 {
			t.Fatalf("%s: %d bytes, %v", name, frame.Len(), err)
		}
		const prefix = 4 // the length, as a varint
		response := wiretest.Parse(t, frame.Bytes()[prefix:])
		var got []int
		for _, entry := range response.Bytes[20] {
			got = append(got, number(wiretest.Parse(t, entry).One(t, 1)))
		}
		if cursor := number(response.One(t, 51)); !slices.Equal(got, tt.want) || cursor != tt.cursor {
			t.Errorf("%s: messages %v, cursor %d", name, got, cursor)
		}
	}
}
