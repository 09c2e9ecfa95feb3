// Package mplex is the stream multiplexer /mplex/6.7.0 for go-libp2p. js-waku supports no other multiplexer.
// Offer it after yamux, which has flow control:
//
//	libp2p.Muxer(yamux.ID, yamux.DefaultTransport), libp2p.Muxer(mplex.ID, mplex.Transport{})
//
// # Slow readers
//
// The protocol cannot slow down one stream, only the whole connection. A stream buffers up to 4 MiB and
// a connection up to 16 MiB, and within these limits no stream waits for another. At a limit,
// or when the resource manager refuses memory, the connection is not read until the fullest
// stream's reader has read 128 KiB. So a burst of any length, such as gossipsub's, slows the
// whole connection to its reader's pace and loses nothing. A reader that needs more than 2 s
// for the 128 KiB has its stream reset, and the other streams continue.
//
// Memory is allocated as bytes arrive, not when a frame's header announces them, and is reserved
// in the peer's resource scope.
//
// # Writing
//
// Streams take turns, sending up to 16 KiB per turn. Write returns when its bytes are in the connection's single
// write buffer of 32 KiB. If that buffer cannot be written to the peer within 30 s, the connection ends.
//
// js-libp2p hangs up on a peer that sends more than five frames a second for streams that
// have ended. Therefore nothing is sent on a stream after a reset, or after both sides have
// closed it, and frames for unknown streams get no answer.
//
// # Limits
//
// Each side may have 1,024 streams open; a further one is reset. A frame of more than 1 MiB,
// an unknown flag or a stream that is opened twice ends the connection. The protocol has no
// error codes and no keep-alive.
//
// A connection has two goroutines, which Close waits for. Streams have none.
package mplex
