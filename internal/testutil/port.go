package testutil

import (
	"net"
	"testing"
)

// ReservePort returns a loopback address that refuses connections, and whose port the system assigns to no other
// socket until the test ends. A server that is given the address can listen on it, also after a restart, if it sets
// SO_REUSEADDR, as Go, PostgreSQL and PgBouncer do.
func ReservePort(t testing.TB) *net.TCPAddr {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()

	// An accepted connection keeps the port bound after its listener has closed.
	dialed, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = dialed.Close() })
	accepted, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = accepted.Close() })
	return listener.Addr().(*net.TCPAddr)
}
