package counterstest_test

import (
	"flag"
	"maps"
	"math"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/counters/counterstest"
)

// work is one operation: 3 decodes, 1 copy.
func work(set counters.Set) {
	for range 3 {
		counters.Decode(set, siteA, 10)
	}
	counters.Copy(set, siteB, 7)
}

// wantMetrics returns all metrics of an operation that calls work n times.
func wantMetrics(n float64) map[string]float64 {
	return map[string]float64{
		"decodes/op": 3 * n, "decoded-B/op": 30 * n, "copies/op": n, "copied-B/op": 7 * n,
		"hashes/op": 0, "id-hashes/op": 0, "encodes/op": 0,
		"counterstest_test.a:decodes/op": 3 * n, "counterstest_test.a:decoded-B/op": 30 * n,
		"counterstest_test.b:copies/op": n, "counterstest_test.b:copied-B/op": 7 * n,
	}
}

// workLoop is the loop of a benchmark whose operation calls work for each of the sets.
func workLoop(b *testing.B, sets ...counters.Set) {
	for range b.N {
		for _, set := range sets {
			work(set)
		}
	}
}

func setBenchtime(t *testing.T, benchtime string) {
	t.Helper()
	before := flag.Lookup("test.benchtime").Value.String()
	t.Cleanup(func() { _ = flag.Set("test.benchtime", before) })
	if err := flag.Set("test.benchtime", benchtime); err != nil {
		t.Fatal(err)
	}
}

func benchmark(t *testing.T, benchtime string, f func(*testing.B)) testing.BenchmarkResult {
	t.Helper()
	setBenchtime(t, benchtime)
	result := testing.Benchmark(f)
	if result.N == 0 {
		t.Fatal("the benchmark did not run")
	}
	return result
}

// requireMetrics checks that f reports exactly the metrics in want at several values of -benchtime, however many trial
// runs package testing makes to choose b.N. In a build without counters, f must report none.
func requireMetrics(t *testing.T, want map[string]float64, f func(*testing.B)) {
	t.Helper()
	if !counters.Enabled {
		want = nil
	}
	for _, benchtime := range []string{"1x", "7x", "1000x", "500us"} {
		if got := benchmark(t, benchtime, f).Extra; !maps.Equal(got, want) {
			t.Errorf("-benchtime %s:\n got %v\nwant %v", benchtime, got, want)
		}
	}
}

func TestPerOp(t *testing.T) {
	shared := counters.New() // keeps its counts across all cases and runs
	for _, c := range []struct {
		name      string
		workPerOp float64 // expected calls of work per operation
		f         func(*testing.B)
	}{
		{"set-up is left out", 1, func(b *testing.B) {
			work(shared)
			defer counterstest.PerOp(b, shared)()
			workLoop(b, shared)
		}},
		{"stopped timer", 1, func(b *testing.B) {
			defer counterstest.PerOp(b, shared)()
			for range b.N {
				b.StopTimer()
				b.StartTimer()
				work(shared)
			}
		}},
		{"two Sets add up, but not with those of trial runs", 3, func(b *testing.B) {
			sender, receiver := counters.New(), counters.New()
			defer counterstest.PerOp(b, sender)()
			defer counterstest.PerOp(b, receiver)()
			workLoop(b, sender, receiver, receiver)
		}},
		{"a Set that counts nothing hides nothing", 1, func(b *testing.B) {
			defer counterstest.PerOp(b, counters.Set{})()
			defer counterstest.PerOp(b, counters.New())()
			defer counterstest.PerOp(b, shared)()
			workLoop(b, shared)
		}},
		{"one Set after another, with a reset between them", 2, func(b *testing.B) {
			for _, set := range []counters.Set{shared, counters.New()} {
				report := counterstest.PerOp(b, set)
				b.ResetTimer()
				workLoop(b, set)
				report()
			}
		}},
		{"two nodes with one Set count once", 2, func(b *testing.B) {
			defer counterstest.PerOp(b, shared)()
			defer counterstest.PerOp(b, shared)()
			workLoop(b, shared, shared)
		}},
		{"a report replaces that of a warm-up", 2, func(b *testing.B) {
			other := counters.New()
			defer counterstest.PerOp(b, other)()
			report := counterstest.PerOp(b, shared)
			counters.Hash(shared, siteA, 5)
			report()
			defer counterstest.PerOp(b, shared)()
			workLoop(b, shared, other)
		}},
		{"a warm-up need not be reported", 1, func(b *testing.B) {
			counterstest.PerOp(b, shared)
			work(shared)
			defer counterstest.PerOp(b, shared)()
			workLoop(b, shared)
		}},
		{"reports in cleanups", 2, func(b *testing.B) {
			other := counters.New()
			b.Cleanup(counterstest.PerOp(b, shared))
			b.Cleanup(counterstest.PerOp(b, other))
			workLoop(b, shared, other)
		}},
		{"a goroutine for each node", 4, func(b *testing.B) {
			var nodes sync.WaitGroup
			for range 4 {
				nodes.Add(1)
				go func() {
					defer nodes.Done()
					set := counters.New()
					defer counterstest.PerOp(b, set)()
					workLoop(b, set)
				}()
			}
			nodes.Wait()
		}},
		{"a Set for each goroutine of RunParallel", 1, func(b *testing.B) {
			const perProcessor = 4
			b.SetParallelism(perProcessor)
			// PerOp resets the timer. If a goroutine called it after the work was done, b.N would grow to a billion.
			var started sync.WaitGroup
			started.Add(perProcessor * runtime.GOMAXPROCS(0))
			b.RunParallel(func(pb *testing.PB) {
				set := counters.New()
				defer counterstest.PerOp(b, set)()
				started.Done()
				started.Wait()
				for pb.Next() {
					work(set)
				}
			})
		}},
	} {
		t.Run(c.name, func(t *testing.T) { requireMetrics(t, wantMetrics(c.workPerOp), c.f) })
	}
}

func TestPerOpWithLoop(t *testing.T) {
	type looping interface{ Loop() bool } // B.Loop is new in Go 1.24, and this module supports older versions
	if _, ok := testing.TB(new(testing.B)).(looping); !ok {
		t.Skip("this version of Go has no b.Loop")
	}
	requireMetrics(t, wantMetrics(3), func(b *testing.B) {
		sender, receiver := counters.New(), counters.New()
		reportWarmUp := counterstest.PerOp(b, sender)
		work(sender)
		reportWarmUp() // stops the timer; the next PerOp must restart it for b.Loop
		defer counterstest.PerOp(b, sender)()
		defer counterstest.PerOp(b, receiver)()
		for testing.TB(b).(looping).Loop() {
			work(sender)
			work(receiver)
			work(receiver)
		}
	})
}

// If a Set is reported twice, metrics that appear only in the first report must become 0. The test calls PerOp twice
// before reporting, because PerOp calls b.ResetTimer, which would delete those metrics anyway.
func TestPerOpWithdrawsReplacedMetrics(t *testing.T) {
	want := wantMetrics(1)
	for _, unit := range []string{"hashed-B/op", "counterstest_test.a:hashes/op", "counterstest_test.a:hashed-B/op"} {
		want[unit] = 0
	}
	requireMetrics(t, want, func(b *testing.B) {
		set := counters.New()
		first := counterstest.PerOp(b, set)
		counters.Hash(set, siteA, 5)
		second := counterstest.PerOp(b, set)
		workLoop(b, set)
		first()
		second()
	})
}

func TestPerOpFailsWithoutReport(t *testing.T) {
	first, second := counters.New(), counters.New()
	for _, c := range []struct {
		name  string
		fails bool
		f     func(*testing.B)
	}{
		{"defer without the last ()", true, func(b *testing.B) {
			defer func() { counterstest.PerOp(b, first) }() // like "defer PerOp(b, first)", which linters reject
			workLoop(b, first)
		}},
		{"one of two Sets", true, func(b *testing.B) {
			defer counterstest.PerOp(b, first)()
			counterstest.PerOp(b, second)
			workLoop(b, first, second)
		}},
		{"only the warm-up is reported", true, func(b *testing.B) {
			counterstest.PerOp(b, first)()
			counterstest.PerOp(b, first)
			workLoop(b, first)
		}},
		{"skipped before the report", false, func(b *testing.B) {
			counterstest.PerOp(b, first)
			b.SkipNow()
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			setBenchtime(t, "2x")
			var failed bool
			testing.Benchmark(func(b *testing.B) {
				b.Cleanup(func() { failed = b.Failed() }) // runs last
				c.f(b)
			})
			if failed != c.fails {
				t.Errorf("failed: %t, want %t", failed, c.fails)
			}
		})
	}
}

// BenchmarkEarlyCleanup fails on purpose, so it runs only if the command line ends with its name.
func BenchmarkEarlyCleanup(b *testing.B) {
	if flag.Arg(0) != b.Name() {
		b.Skip("part of TestPerOpNamesOrderOfCleanups")
	}
	var report func()
	b.Cleanup(func() { report() })
	report = counterstest.PerOp(b, counters.New())
}

// If a cleanup is registered before PerOp, it reports the counts too late, and the error must say how to fix that.
// Suggesting defer is not enough: a user may need the cleanup to drain a worker first. The benchmark runs in a
// subprocess, because testing.Benchmark discards error messages.
func TestPerOpNamesOrderOfCleanups(t *testing.T) {
	const name, advice = "BenchmarkEarlyCleanup", "register the cleanup that calls it after PerOp"
	out, err := exec.Command(os.Args[0], "-test.run=^$", "-test.bench="+name, "-test.benchtime=1x", name).CombinedOutput()
	if err == nil || !strings.Contains(string(out), advice) {
		t.Errorf("error %v, want a failure that says %q:\n%s", err, advice, out)
	}
}

// Users derive allocation budgets from short runs. If PerOp added allocations, the budgets could hide a regression.
func TestPerOpAddsNoAllocations(t *testing.T) {
	fewest := uint64(math.MaxUint64)
	for range 5 { // take the minimum, because MemBytes includes the runtime's own allocations
		result := benchmark(t, "200x", func(b *testing.B) {
			set := counters.New()
			defer counterstest.PerOp(b, set)()
			workLoop(b, set)
		})
		fewest = min(fewest, result.MemBytes)
	}
	if fewest != 0 {
		t.Errorf("%d bytes were allocated, want none", fewest)
	}
}

// PerOp must not keep a finished benchmark and its Sets from being garbage collected.
func TestPerOpKeepsNothingAfterRun(t *testing.T) {
	freed := make(chan struct{})
	func() {
		held := new([64]byte)
		runtime.SetFinalizer(held, func(*[64]byte) { close(freed) })
		benchmark(t, "1x", func(b *testing.B) { // b references this closure, and so keeps held alive
			defer counterstest.PerOp(b, counters.New())()
			held[0]++
		})
	}()
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); {
		runtime.GC()
		select {
		case <-freed:
			return
		default:
		}
	}
	t.Error("the benchmark is still referenced")
}
