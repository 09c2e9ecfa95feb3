package perpool_test

import (
	"context"
	"database/sql"
	"path/filepath"
	"runtime/pprof"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/internal/perpool"
	"github.com/msgpath/msgpath/delivery/sqlite"
)

// The compiler does not notice if one of these functions is renamed.
func TestFramesExist(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	db, err := sqlite.Open(filepath.Join(t.TempDir(), "app.db"))
	check(err)
	defer db.Close()
	db.SetMaxOpenConns(2)
	d, err := delivery.New(sqlite.New(db), delivery.Options{Consumer: "billing"})
	check(err)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	check(d.Migrate(ctx))
	var profiles strings.Builder
	d.Prepare("orders", func(context.Context, delivery.Message) (delivery.Handler[*sql.Tx], error) {
		return func(context.Context, *sql.Tx, delivery.Message) error {
			defer stop()
			return pprof.Lookup("goroutine").WriteTo(&profiles, 1)
		}, pprof.Lookup("goroutine").WriteTo(&profiles, 1)
	})
	_, err = d.Accept(ctx, delivery.Message{Topic: "orders", ContentTopic: "order"})
	check(err)
	check(d.Run(ctx, nil))
	for _, frame := range perpool.Frames {
		if !strings.Contains(profiles.String(), frame) {
			t.Errorf("no goroutine is in %s", frame)
		}
	}
}
