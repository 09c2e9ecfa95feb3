package negentropy_test

import (
	"math"

	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/storesync"
	"github.com/msgpath/msgpath/storesync/negentropy"
)

// init provides storesync snapshots to reconcile, a helper in session_test.go. Only this external test package can
// import storesync without an import cycle.
func init() {
	negentropy.SetSnapshot(func(items []negentropy.Item) negentropy.Set {
		var s storesync.Set
		for _, item := range items {
			s.Insert(message.Key{Timestamp: int64(item.Timestamp), Hash: item.ID})
		}
		return s.Snapshot(0, math.MaxInt64)
	})
}
