package delivery

import "testing"

// Receipts are kept for ever, so these values must never change. A pooled hasher must give them on each use.
func TestIdentitiesOfKeysAreFixed(t *testing.T) {
	for range 2 {
		key := identifyKey("orders", "order-1")
		for got, want := range map[Identity]string{
			key:                     "0c29649561347e4d7b41e366edd30e3a86a9f5ab77c9ba4366826c17b44459b0",
			key.forTenant("tenant"): "d540155a4ebb6bf212ced09f8893d89532929d75968f2fee44bb2888490ab474",
			key.forTenant(""):       "6363a6be502d4836ca8c7fb755c24e67e03b994595e15545b5425871265fd72c",
		} {
			if got.String() != want {
				t.Errorf("got the identity %v, want %s", got, want)
			}
		}
	}
}
