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
	db, err := sqlite.Open(filepath.Join(t.TempDir(), "app.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	request, hangUp := context.WithCancel(t.Context())
	defer hangUp()
	reused := make(chan struct{})
	late := lateInsert{sqlite.New(db), func() {
		hangUp()
		<-reused
	}}
	d, err := delivery.New[*sql.Tx](late, delivery.Options{Consumer: "shop"})
	if err != nil {
		t.Fatal(err)
	}
	handled := make(chan string, 2)
	d.Handle("orders", func(_ context.Context, _ *sql.Tx, m delivery.Message) error {
		handled <- string(m.Payload)
		return nil
	})
	buffer, err := proto.Marshal(&pb.WakuMessage{Payload: []byte("tea"), ContentTopic: "order"})
	if err := errors.Join(err, d.Migrate(t.Context())); err != nil {
		t.Fatal(err)
	}
	if _, err := d.AcceptBytes(request, "orders", buffer); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want the context's error", err)
	}
	copy(buffer[2:], "rum")
	close(reused)

	var running sync.WaitGroup
	running.Go(func() { _ = d.Run(t.Context(), nil) })
	t.Cleanup(running.Wait)
	if got := <-handled; got != "tea" {
		t.Errorf("the handler got %q, want tea", got)
	}
}
