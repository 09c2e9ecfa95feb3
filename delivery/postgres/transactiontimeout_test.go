package postgres_test

import (
	"testing"

	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
)

func TestTransactionTimeout(t *testing.T) {
	onBoth(t, onlyMigrateLiftsTransactionTimeout, onlyMigrateLiftsTransactionTimeout)
}

// A migration may outlast an operator's transaction_timeout. Handlers and the application must keep that limit, even on
// the connection that has migrated.
func onlyMigrateLiftsTransactionTimeout[Tx any](t *testing.T, c client[Tx], url string) {
	postgrestest.SetTransactionTimeout(t, url)
	a := c.start(t, url+"&pool_max_conns=1")
	a.require("SHOW transaction_timeout", "[1h]")
	for name, transact := range transactions[Tx]() {
		check(t, transact(a, waitContext(t), a.lease(byte(len(name))), func(tx Tx) error {
			a.requireIn(tx, "SHOW transaction_timeout", "[1h]")
			return nil
		}))
	}
}
