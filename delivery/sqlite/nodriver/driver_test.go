package nodriver_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"modernc.org/sqlite"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/sqlite/nodriver"
)

// No dependency, however indirect, may register a driver.
func TestLinksNoDriver(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), "go", "list", "-deps", ".").CombinedOutput()
	if err != nil || !strings.Contains(string(out), "database/sql\n") {
		t.Fatalf("go list: %v\n%s", err, out)
	}
	for path := range strings.Lines(string(out)) {
		if strings.Contains(path, "sqlite") && !strings.HasPrefix(path, "github.com/msgpath/msgpath/delivery/sqlite/") {
			t.Errorf("the package links %s", path)
		}
	}
}

// plainConnector makes connections with no method beyond those of driver.Conn, and so without commit hooks.
type plainConnector struct{ driver.Connector }

func (p plainConnector) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := p.Connector.Connect(ctx)
	return struct{ driver.Conn }{conn}, err
}

// Without commit hooks, a handler can commit. The message is then completed, so its effect is not repeated.
func TestEarlyCommitWithoutHook(t *testing.T) {
	ctx := t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	connector, err := sqlite.NewConnector("file:" + filepath.Join(t.TempDir(), "app.db") + "?_journal_mode=WAL&_synchronous=FULL&_pragma=fullfsync(1)")
	must(err)
	db := sql.OpenDB(plainConnector{connector})
	defer db.Close()
	d := nodriver.New(db)
	must(d.Migrate(ctx))
	q, err := d.Queue(ctx, "billing", false)
	must(err)
	receipts, err := d.Accept(ctx, q.ID, func() []delivery.Entry { return []delivery.Entry{{Topic: "orders"}} })
	must(err)
	must(d.Transact(ctx, func(tx *sql.Tx) error {
		_, err := d.Claim(ctx, tx, q.ID, delivery.Claim{Token: 1, Limit: 1, Lease: time.Minute})
		return err
	}))
	if err := d.TransactMessage(ctx, 1, receipts[0].ID, (*sql.Tx).Commit); err == nil {
		t.Error("the handler has committed, and there is no error")
	}
	must(d.TransactMessage(ctx, 1, receipts[0].ID, func(*sql.Tx) error {
		t.Error("the handler ran again")
		return nil
	}))
}
