package benchdiff

import (
	"cmp"
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/msgpath/msgpath/bench"
	"github.com/msgpath/msgpath/cmd/internal/rounds"
)

// Routes is the Options.Scenario that compares the results of msgpath bench routes.
const Routes = "routes"

// measureRoutes lets both programs count and time the routes, in rounds. It stops after a round with an invalid run.
func (o Options) measureRoutes(ctx context.Context, programs [2]string) (Results, error) {
	numRounds := cmp.Or(o.Rounds, rounds.Fewest)
	progress := bench.NewProgress(o.Log, numRounds)
	defer progress.Done()
	var pairs []Results
	for round := 1; round <= numRounds; round++ {
		progress.Step(fmt.Sprintf("round %d of the routes", round))
		pair, err := o.runRoutesRound(ctx, programs)
		if err != nil {
			return Results{}, fmt.Errorf("%w\nBoth commits need the command msgpath bench routes, and a route for each --path", err)
		}
		pairs = append(pairs, pair)
		if pair[0].FirstInvalidRun() != nil || pair[1].FirstInvalidRun() != nil {
			break
		}
	}
	return Join(pairs...), nil
}

// runRoutesRound runs both programs at the same time and on the same CPU, so that the kernel interleaves them. One after
// the other, they would meet a shared machine at different speeds.
func (o Options) runRoutesRound(ctx context.Context, programs [2]string) (pair Results, err error) {
	sides, ctx := errgroup.WithContext(ctx)
	for side, program := range programs {
		sides.Go(func() (err error) {
			pinChildProcesses()
			pair[side], err = o.runBench(ctx, side, Routes, o.benchCommand(program))
			return err
		})
	}
	err = sides.Wait()
	return pair, err
}

// pinChildProcesses makes the processes that the calling goroutine starts run on one CPU, which is the same for all
// calls. It does nothing outside Linux, or where a sandbox forbids it. The comparison then detects only larger changes.
var pinChildProcesses = func() {}
