package delivery_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/msgpath/msgpath/delivery"
)

// slowBeginDB needs a quarter of a second to begin a transaction, and counts the rollbacks.
type slowBeginDB struct {
	*fakeDB
	rollbacks int
}

func (d *slowBeginDB) Transact(ctx context.Context, write func(string) error) error {
	time.Sleep(250 * time.Millisecond)
	err := d.fakeDB.Transact(ctx, write)
	if err != nil {
		d.rollbacks++
	}
	return err
}

// Whatever Options.Timeout is, a transaction that takes 250 ms to begin is not rolled back for starting too late.
func TestEveryTimeoutLeavesTimeToBegin(t *testing.T) {
	for _, seconds := range []int{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 15, 20, 25, 30, 45, 60, 90, 120, 180, 240, 300} {
		timeout := time.Duration(seconds) * time.Second
		t.Run(timeout.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { expectNoRollback(t, timeout) })
		})
	}
}

func expectNoRollback(t *testing.T, timeout time.Duration) {
	order := delivery.Claimed{Entry: delivery.Entry{Topic: "in", Data: sealed(t, "order").Bytes()}, ID: 1, Attempt: 1}
	db := &slowBeginDB{fakeDB: &fakeDB{messages: []delivery.Claimed{order}}}
	d, err := delivery.New(db, delivery.Options{Consumer: "test", Workers: 1, Timeout: timeout})
	if err != nil {
		t.Fatal(err)
	}
	if err := d.Migrate(t.Context()); err != nil {
		t.Fatal(err)
	}
	d.Handle("in", func(context.Context, string, delivery.Message) error { return nil })
	runFor(t, d, time.Second, nil)
	if completed := d.Stats().Completed; completed != 1 || db.rollbacks != 0 {
		t.Errorf("%d completed after %d rollbacks, want 1 after 0", completed, db.rollbacks)
	}
}
