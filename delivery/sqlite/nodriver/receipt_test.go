package nodriver

import (
	"testing"

	"github.com/msgpath/msgpath/delivery"
)

// An alias and Entry.Exact share one look-up only if they have the same tenant too.
func TestAliasWithTheIdentityOfExactFindsItsOwnTenant(t *testing.T) {
	d := New(open(t, "&_pragma=fullfsync(1)"))
	if err := d.Migrate(t.Context()); err != nil {
		t.Fatal(err)
	}
	byHash, byKey := delivery.Identity{1}, delivery.Identity{2}
	entries := []delivery.Entry{
		{Tenant: "a", Identity: byHash},
		{
			Tenant: "a", Identity: byKey,
			Aliases: []delivery.Alias{{Tenant: "a", Identity: byHash}},
			Exact:   delivery.Alias{Identity: byHash},
		},
	}
	receipts, err := d.Accept(t.Context(), 1, func() []delivery.Entry { return entries })
	if err != nil {
		t.Fatal(err)
	}
	if first, second := receipts[0], receipts[1]; second.Answer != delivery.Duplicate || second.ID != first.ID {
		t.Errorf("got %+v, want a duplicate of %+v", second, first)
	}
}
