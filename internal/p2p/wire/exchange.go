package wire

import (
	"bufio"
	"context"
	"errors"
	"fmt"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/msgpath/msgpath/internal/base/lifecycle"
)

// ErrNoStream is wrapped by the error of Exchange if the peer cannot be reached or does not speak
// the protocol.
var ErrNoStream = errors.New("open stream")

// Exchange sends a request to a peer on a new stream and returns the response, of at most limit
// bytes. It dials the peer if necessary. ctx bounds the dial, the request and the response.
func Exchange(ctx context.Context, h host.Host, p peer.ID, id protocol.ID, request []byte, limit int) ([]byte, error) {
	st, err := h.NewStream(ctx, p, id)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoStream, lifecycle.WithContextError(ctx, err))
	}
	stop := context.AfterFunc(ctx, func() { _ = st.Reset() })
	defer stop()
	response, err := exchange(st, request, limit)
	if err != nil {
		_ = st.Reset()
		return nil, lifecycle.WithContextError(ctx, err)
	}
	_ = st.Close()
	return response, nil
}

func exchange(st network.Stream, request []byte, limit int) ([]byte, error) {
	sendErr := WriteFrame(st, request)
	sendErr = errors.Join(sendErr, st.CloseWrite())
	// Read even if sending failed. A server that refuses a request without reading it may still have answered.
	response, err := ReadFrame(bufio.NewReader(st), limit)
	switch {
	case err == nil:
		return response, nil
	case sendErr != nil:
		return nil, fmt.Errorf("send request: %w", sendErr)
	}
	return nil, fmt.Errorf("read answer: %w", err)
}
