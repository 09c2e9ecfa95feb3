package sqlite_test

import (
	"context"
	"database/sql"
	"errors"
	"path/filepath"
	"sync"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/sqlite"
	"github.com/msgpath/msgpath/message/pb"
)

// lateInsert calls afterTake when Accept has taken its entries, but has not written them yet.
type lateInsert struct {
	delivery.Database[*sql.Tx]
	afterTake func()
}

func (l lateInsert) Accept(ctx context.Context, queue int64, take func() []delivery.Entry) ([]delivery.Receipt, error) {
	return l.Database.Accept(ctx, queue, func() []delivery.Entry {
		defer l.afterTake()
		return take()
	})
}

func TestBufferReusedAfterCancelledAccept(t *testing.T) {
	request, hangUp := context.WithCancel(t.Context())
	defer hangUp()
	reused := make(chan struct{})
	late := lateInsert{sqlite.New(openDatabase(t)), func() {
		hangUp()
		<-reused
	}}
	d, err := delivery.New[*sql.Tx](late, delivery.Options{Consumer: "shop"})
	if err != nil {
		t.Fatal(err)
	}
	handled := handleOrders(t, d)
	buffer := orderOfTea(t)
	if _, err := d.AcceptBytes(request, "orders", buffer); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want the context's error", err)
	}
	copy(buffer[2:], "rum")
	close(reused)
	expectTea(t, d, handled)
}

// Options.Key and Options.Tenant may decrypt a payload in place, for example.
func TestPayloadChangedBeforeItIsStored(t *testing.T) {
	overwrite := func(m delivery.Message) string {
		copy(m.Payload, "rum")
		return "name"
	}
	for name, o := range map[string]delivery.Options{
		"Key":    {Consumer: "shop", Key: overwrite},
		"Tenant": {Consumer: "shop", Tenant: overwrite},
	} {
		t.Run(name, func(t *testing.T) {
			d, err := delivery.New(sqlite.New(openDatabase(t)), o)
			if err != nil {
				t.Fatal(err)
			}
			handled := handleOrders(t, d)
			if _, err := d.AcceptBytes(t.Context(), "orders", orderOfTea(t)); err != nil {
				t.Fatal(err)
			}
			expectTea(t, d, handled)
		})
	}
}

func openDatabase(t *testing.T) *sql.DB {
	t.Helper()
	db, err := sqlite.Open(filepath.Join(t.TempDir(), "app.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return db
}

func orderOfTea(t *testing.T) []byte {
	t.Helper()
	data, err := proto.Marshal(&pb.WakuMessage{Payload: []byte("tea"), ContentTopic: "order"})
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// handleOrders migrates d, and gives it a handler that sends each payload to the returned channel.
func handleOrders(t *testing.T, d *delivery.Delivery[*sql.Tx]) <-chan string {
	t.Helper()
	handled := make(chan string, 2)
	d.Handle("orders", func(_ context.Context, _ *sql.Tx, m delivery.Message) error {
		handled <- string(m.Payload)
		return nil
	})
	if err := d.Migrate(t.Context()); err != nil {
		t.Fatal(err)
	}
	return handled
}

// expectTea runs d, and checks that its handler gets the payload of orderOfTea.
func expectTea(t *testing.T, d *delivery.Delivery[*sql.Tx], handled <-chan string) {
	t.Helper()
	var running sync.WaitGroup
	running.Go(func() { _ = d.Run(t.Context(), nil) })
	t.Cleanup(running.Wait)
	if got := <-handled; got != "tea" {
		t.Errorf("the handler got %q, want tea", got)
	}
}
