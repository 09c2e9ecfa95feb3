package testutil

import (
	"errors"
	"net"
	"syscall"
	"testing"
)

func TestReservePort(t *testing.T) {
	address := ReservePort(t)
	for range 2 {
		if _, err := net.DialTCP("tcp", nil, address); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Fatalf("dial without a server: %v, want a refusal", err)
		}
		server, err := net.ListenTCP("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		_ = server.Close()
	}
	// A dialer binds without SO_REUSEADDR, so it shows whether the port is still held.
	if _, err := net.DialTCP("tcp", address, ReservePort(t)); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("dial from the reserved port: %v, want it to be in use", err)
	}
}
