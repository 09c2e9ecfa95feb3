package evidence_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
	"github.com/msgpath/msgpath/verdict/gate"
)

// table is a result file before it is written in a format.
type table struct {
	columns []string
	rows    []row
}

type row struct {
	name, role string
	run        int
	cells      []int // by column; -1 is missing
}

func (t table) clone() table {
	t = table{slices.Clone(t.columns), slices.Clone(t.rows)}
	for i := range t.rows {
		t.rows[i].cells = slices.Clone(t.rows[i].cells)
	}
	return t
}

func (t table) benchLines() (text string) {
	for _, r := range t.rows {
		text += "Benchmark" + r.name
		if r.role != "" {
			text += "/path=baseline/role=" + r.role
		}
		text += "-4 1000"
		for i, v := range r.cells {
			if v >= 0 {
				text += fmt.Sprintf(" %d %s", v, t.columns[i])
			}
		}
		text += "\n"
	}
	return "goos: linux\n" + text
}

func (t table) csv() string {
	text := "scenario,msgs,payload_profile,wall_ms,msg_per_s,ns_per_msg_p50,ns_per_msg_p99,occupied_mem_delta_MB,gc_collections," + strings.Join(t.columns, ",")
	if len(t.rows) > 0 && t.rows[0].role != "" {
		text += ",path,role,run"
	}
	for _, r := range t.rows {
		text += fmt.Sprintf("\n%s_run%d,1000,1kB@100,800,1250,640,1900,1.5,7", r.name, r.run)
		for _, v := range r.cells {
			text += strings.Replace(fmt.Sprint(",", v), "-1", "n/a", 1)
		}
		if r.role != "" {
			text += fmt.Sprintf(",baseline,%s,%d", r.role, r.run)
		}
	}
	return text + "\n"
}

// randomPair returns a random table, and a copy in which one column of one benchmark has doubled: in one run, or in
// all if everyRun is set. roles has a multiplier for the values of each role.
func randomPair(random *rand.Rand, columns []string, roles map[string]int, everyRun bool) (before, after table, column int) {
	before.columns = columns
	runs := 1 + random.IntN(2)
	for n := range 2 + random.IntN(2) {
		values := random.Perm(9)[:len(columns)]
		for run := 1; run <= runs; run++ {
			for _, role := range []string{"", "all", "publisher", "receiver"} {
				r := row{name: fmt.Sprint("Case", n), role: role, run: run}
				for _, v := range values {
					r.cells = append(r.cells, (v+1)*roles[role])
				}
				if roles[role] > 0 {
					before.rows = append(before.rows, r)
				}
			}
		}
	}
	after = before.clone()
	column = random.IntN(len(columns))
	doubled := after.rows[random.IntN(len(after.rows))]
	for _, r := range after.rows {
		if r.name == doubled.name && (everyRun || r.run == doubled.run) {
			r.cells[column] *= 2
		}
	}
	return before, after, column
}

// damagedTables returns copies of t, each with one benchmark, row, column or cell deleted or renamed.
func damagedTables(t table) (all []table) {
	add := func(change func(*table)) {
		c := t.clone()
		change(&c)
		all = append(all, c)
	}
	for i, current := range t.rows {
		add(func(c *table) { c.rows = slices.Delete(c.rows, i, i+1) })
		add(func(c *table) { c.rows[i].name += "X" })
		for j := range t.columns {
			add(func(c *table) { c.rows[i].cells[j] = -1 })
		}
		if i > 0 && t.rows[i-1].name == current.name {
			continue
		}
		add(func(c *table) { c.rows = slices.DeleteFunc(c.rows, func(r row) bool { return r.name == current.name }) })
		add(func(c *table) {
			for k, r := range c.rows {
				c.rows[k].name = strings.Replace(r.name, current.name, "Other", 1)
			}
		})
	}
	for j := range t.columns {
		add(func(c *table) { c.columns[j] = "x" + c.columns[j] })
		add(func(c *table) {
			c.columns = slices.Delete(c.columns, j, j+1)
			for k, r := range c.rows {
				c.rows[k].cells = slices.Delete(r.cells, j, j+1)
			}
		})
	}
	return all
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// exitCodesAgainst returns a function that judges a record against before. The exit codes are from diff, from a budget
// that allows no rise and, if ownBudget is set, from the budget that gate init writes for before.
func exitCodesAgainst(before verdict.Record, ownBudget bool) func(verdict.Record) []int {
	const noRise = "limits: [{metric: [decodes/msg, hashes/msg, decoded bytes/msg, hashed bytes/msg], change: 0%}]"
	change, own := must(gate.Parse("change", []byte(noRise))), must(gate.Parse("own", must(gate.Init(before))))
	return func(after verdict.Record) []int {
		codes := []int{diff.Compare(before, after, diff.Options{}).Exit, gate.Judge([]gate.Budget{change}, after, &before).ExitCode()}
		if ownBudget {
			codes = append(codes, gate.Judge([]gate.Budget{own}, after, nil).ExitCode())
		}
		return codes
	}
}

func TestDamageNeverMakesAFailurePass(t *testing.T) {
	seeds := uint64(2)
	if testutil.SlowEnabled() {
		seeds = 24
	}
	units := []string{"decodes/op", "hashes/op", "decoded-B/op", "hashed-B/op"}
	columns := []string{"decodes_per_msg", "hashes_per_msg", "decoded_MB", "hashed_MB"}
	totals, roles := map[string]int{"": 1}, map[string]int{"all": 3, "publisher": 1, "receiver": 2}
	for name, format := range map[string]struct {
		write   func(table) string
		columns []string
		roles   map[string]int
	}{
		"go test": {table.benchLines, units, totals}, "bench.txt": {table.benchLines, units, roles},
		"published CSV": {table.csv, columns, totals}, "bench.csv": {table.csv, columns, roles},
	} {
		t.Run(name, func(t *testing.T) {
			read := func(of table) (verdict.Record, error) { return verdict.Read([]byte(format.write(of))) }
			judged, refused := 0, 0
			for seed := range seeds {
				everyRun := seed%2 == 0
				before, after, column := randomPair(rand.New(rand.NewPCG(seed, 23)), format.columns, format.roles, everyRun)
				// The budget from gate init limits no bytes (columns 2 and 3), and cannot notice a deleted run.
				exits := exitCodesAgainst(must(read(before)), everyRun && column < 2)
				same, worse := exits(must(read(before))), exits(must(read(after)))
				if slices.Max(same) != verdict.ExitOK || slices.Min(worse) != verdict.ExitFailed || slices.Max(worse) != verdict.ExitFailed {
					t.Fatalf("seed %d: exit codes %v without the regression and %v with it", seed, same, worse)
				}
				for _, d := range damagedTables(after) {
					record, err := read(d)
					if err != nil {
						refused++
						continue
					}
					judged++
					if codes := exits(record); slices.Contains(codes, verdict.ExitOK) {
						t.Fatalf("seed %d: exit codes %v for\n%s\nagainst\n%s", seed, codes, format.write(d), format.write(before))
					}
				}
			}
			if judged <= refused {
				t.Errorf("only %d files reached a verdict, %d were refused", judged, refused)
			}
		})
	}
}
