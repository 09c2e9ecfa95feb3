package proof

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/msgpath/msgpath/crashlab"
	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
)

func TestMain(m *testing.M) {
	testutil.IsolateGit()
	goleak.VerifyTestMain(postgrestest.Main(m))
}

// prepare returns a prover that has compiled its actor program into a temporary directory.
func prepare(t *testing.T, o Options) *prover {
	t.Helper()
	t.Setenv("TMPDIR", t.TempDir())
	o.Source = "../.."
	p := &prover{Options: o}
	if err := p.prepare(t.Context()); err != nil {
		t.Fatal(err)
	}
	return p
}

// prove runs plans and returns the orders whose outcome differs from the model. An order is one test case.
func prove(t *testing.T, p *prover, plans []orderPlan) []crashlab.Order {
	t.Helper()
	r, err := p.prove(t.Context(), plans)
	if err != nil {
		t.Fatal(err)
	}
	return r.Mismatches()
}

// everyNth returns every nth plan of all. It fails the test if the sample lacks a selector value that occurs in all.
func everyNth(t *testing.T, n int, all []orderPlan) (some []orderPlan) {
	t.Helper()
	missing := make(map[string]bool)
	for _, o := range all {
		for i, v := range o.Values() {
			missing[crashlab.Selectors[i].Name+" "+v] = true
		}
	}
	for i := 0; i < len(all); i += n {
		some = append(some, all[i])
		for i, v := range all[i].Values() {
			delete(missing, crashlab.Selectors[i].Name+" "+v)
		}
	}
	if len(missing) > 0 {
		t.Fatalf("no order has %v", missing)
	}
	return some
}

// TestProve runs a few orders with real processes, and checks that a proof can fail and can be interrupted.
func TestProve(t *testing.T) {
	p := prepare(t, Options{})
	for _, o := range prove(t, p, everyNth(t, 29, planOrders(false))) {
		t.Errorf("%v: %s", o.Values(), o.Mismatch)
	}

	wrongModel, unreached := planOrder(crashlab.Example), planOrder(crashlab.Example)
	wrongModel.want.Effects = 2
	unreached.processes[0].crashPoint = "delivery.nowhere"
	failed := prove(t, p, []orderPlan{wrongModel, unreached})
	for i, want := range []string{
		"the databases are not as the model says\npublications 2, deliveries 4, effects 1\n\n 1. producer    commits the order\n",
		"producer did not come to delivery.nowhere",
	} {
		if len(failed) != 2 || !strings.Contains(failed[i].Mismatch, want) || !strings.Contains(failed[i].Mismatch, "Acknowledges, and does nothing.") {
			t.Errorf("wrong orders: %v\nwant %q and the model's steps", failed, want)
		}
	}

	ctx, cancel := context.WithCancel(t.Context())
	p.Progress = func(int, int) { cancel() }
	if r, err := p.prove(ctx, planOrders(false)); !errors.Is(err, context.Canceled) || len(r.Mismatches()) > 0 {
		t.Errorf("after an interrupt: %v, %v", err, r.Mismatches())
	}
	left, err := os.ReadDir(p.dir)
	if err != nil || len(left) != 2 {
		t.Errorf("after an interrupt: %v, %v; want the program and the template", left, err)
	}
}

func TestProvePostgres(t *testing.T) {
	testutil.Slow(t)
	p := prepare(t, Options{Postgres: postgrestest.Database(t)})
	for _, o := range prove(t, p, []orderPlan{planOrder(crashlab.Example), planEarlyAckOrders()[5]}) {
		t.Errorf("%v: %s", o.Values(), o.Mismatch)
	}
}

func TestProveNodes(t *testing.T) {
	testutil.Slow(t)
	p := prepare(t, Options{Nodes: true})
	for _, o := range prove(t, p, everyNth(t, 7, planOrders(true))) {
		t.Errorf("%v: %s", o.Values(), o.Mismatch)
	}
}

func TestPlannedOrdersAndKills(t *testing.T) {
	for _, nodes := range []bool{false, true} {
		all := planOrders(nodes)
		kills, lateAcks := 0, 0
		for _, o := range all {
			if o.Early {
				continue
			}
			lateAcks++
			for _, process := range o.processes {
				if process.crashPoint != "" {
					kills++
				}
			}
		}
		got := fmt.Sprintf("%d orders, %d acknowledged late, with %d kills", len(all), lateAcks, kills)
		if want := map[bool]string{
			false: "808 orders, 768 acknowledged late, with 1080 kills",
			true:  "99 orders, 99 acknowledged late, with 138 kills",
		}[nodes]; got != want {
			t.Errorf("nodes %v: %s, want %s", nodes, got, want)
		}
	}
}
