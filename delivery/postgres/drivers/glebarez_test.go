package drivers

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	glebarez "github.com/glebarez/sqlite"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/sqlite"
	"github.com/msgpath/msgpath/node"
	"github.com/msgpath/msgpath/relay"
)

const ordersTopic = "/waku/2/rs/0/0"

// A program can link both GORM's SQLite dialector glebarez and a node, if it replaces the module
// glebarez/go-sqlite, as the go.mod in this directory does.
func TestGlebarezWithNode(t *testing.T) {
	billingORM, inbox := openGlebarez(t)
	check(t, billingORM.Exec("CREATE TABLE invoices (item TEXT UNIQUE)").Error)
	billed := make(chan error, 1)
	inbox.Handle(ordersTopic, func(ctx context.Context, tx *sql.Tx, m delivery.Message) error {
		session := billingORM.WithContext(ctx)
		session.Statement.ConnPool = tx
		if err := session.Create(&Invoice{string(m.Payload)}).Error; err != nil {
			return err
		}
		billed <- session.Create(&Invoice{string(m.Payload)}).Error
		return nil
	})
	billing := runNode(t, inbox).AddrInfo()

	shopORM, outbox := openGlebarez(t)
	runNode(t, outbox, fmt.Sprintf("%v/p2p/%v", billing.Addrs[0], billing.ID))
	check(t, shopORM.Transaction(func(tx *gorm.DB) error {
		order := delivery.Message{Topic: ordersTopic, ContentTopic: "/shop/1/order/text", Payload: []byte("tea")}
		_, err := outbox.Enqueue(t.Context(), tx.Statement.ConnPool.(*sql.Tx), order)
		return err
	}))

	select {
	case err := <-billed:
		if !errors.Is(err, gorm.ErrDuplicatedKey) {
			t.Errorf("the second invoice: %v, want the driver's error translated to %v", err, gorm.ErrDuplicatedKey)
		}
	case <-time.After(time.Minute):
		t.Fatal("the order was not billed")
	}
}

func openGlebarez(t *testing.T) (*gorm.DB, *delivery.Delivery[*sql.Tx]) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "app.db") + "?_journal_mode=WAL&_synchronous=FULL&_busy_timeout=10000&_txlock=immediate&_pragma=fullfsync(1)"
	orm, err := gorm.Open(glebarez.Open(file), &gorm.Config{Logger: logger.Discard, TranslateError: true})
	check(t, err)
	db, err := orm.DB()
	check(t, err)
	t.Cleanup(func() { check(t, db.Close()) })
	d, err := delivery.New(sqlite.New(db), delivery.Options{Consumer: "app"})
	check(t, err)
	check(t, d.Migrate(t.Context()))
	return orm, d
}

func runNode(t *testing.T, d node.Delivery, peers ...string) *node.Node {
	t.Helper()
	n, err := node.New(node.Options{
		Relay:  relay.Options{Topics: []string{ordersTopic}},
		Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Peers: peers, Archive: "memory", Delivery: d,
	})
	check(t, err)
	ended := make(chan error, 1)
	go func() { ended <- n.Run(t.Context()) }()
	select {
	case <-n.Ready():
	case err := <-ended:
		t.Fatal(err)
	}
	t.Cleanup(func() { check(t, <-ended) })
	return n
}
