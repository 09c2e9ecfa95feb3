// Package coalesce reduces the system calls of a secured libp2p connection. It sends the encrypted records that result
// from one Write in a single write to the socket.
//
// TLS splits a muxer's frame of 64 KiB into four encrypted records and Noise into two, and each record is
// a write to the socket that may wake the peer. [Transport] collects the records in a buffer, the batch. Nothing
// is delayed: the records are sent before the Write that made them returns, and the bytes on the wire are
// the same. An idle connection holds no buffer.
package coalesce
