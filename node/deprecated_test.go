package node

import (
	"slices"
	"testing"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/protocol"
)

func TestDeprecatedDefaultSecurityIsInEffect(t *testing.T) {
	offered := func(o Options) (ids []protocol.ID) {
		var c libp2p.Config
		if err := c.Apply(HostOptions(o)...); err != nil {
			t.Fatal(err)
		}
		for _, s := range c.SecurityTransports {
			ids = append(ids, s.ID)
		}
		return ids
	}
	got, want := offered(Options{Security: DefaultSecurity()}), offered(Options{})
	if !slices.Equal(got, want) || len(want) != len(DefaultSecurity()) {
		t.Errorf("DefaultSecurity() = %v offers %v, and the default offers %v", DefaultSecurity(), got, want)
	}
}
