//go:build !linux

package outage

import "testing"

func TestNetworkNamespace(t *testing.T) {
	t.Skip("outages over the kernel's TCP are NOT tested: they need Linux")
}
