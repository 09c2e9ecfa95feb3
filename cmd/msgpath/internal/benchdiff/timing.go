package benchdiff

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/msgpath/msgpath/bench"
	"github.com/msgpath/msgpath/internal/command"
	"github.com/msgpath/msgpath/internal/interleave"
	"github.com/msgpath/msgpath/verdict"
)

// TimeSlices times each series in rounds of two interleaved workers.
func (o Options) TimeSlices(ctx context.Context, workers [2][]string, series []verdict.Series) (results Results, err error) {
	steps, rounds := 0, 0
	for _, s := range series {
		steps, rounds = steps+o.rounds(s.Scenario), max(rounds, o.rounds(s.Scenario))
	}
	progress := bench.NewProgress(o.Log, steps)
	defer progress.Done()
	for round := 1; round <= rounds; round++ { // outermost, so that a noisy spell costs each series one round
		for _, s := range series {
			if round > o.rounds(s.Scenario) {
				continue
			}
			progress.Step(fmt.Sprintf("round %d of %s", round, s.Name()))
			pair, err := interleave.Run(ctx, []interleave.Job{{Command: workers[0], Series: s}, {Command: workers[1], Series: s}}, o.Log)
			if err != nil {
				return Results{}, err
			}
			for side, record := range pair {
				results[side].Append(record)
			}
		}
	}
	pairing := rand.Text()
	for _, record := range results {
		if record.Environment != nil { // else no worker has reported
			record.Environment[verdict.Pairing] = pairing
			delete(record.Settings, "runs") // of one worker
		}
	}
	return results, nil
}

// timeWholeRuns runs both commands in the order A B, B A.
func (o Options) timeWholeRuns(ctx context.Context, commands [2][]string) (results Results, err error) {
	rounds := o.rounds(o.Scenario)
	progress := bench.NewProgress(o.Log, 2*rounds)
	defer progress.Done()
	for round := range rounds {
		for _, side := range []int{round % 2, 1 - round%2} {
			progress.Step(fmt.Sprintf("round %d, %s", round+1, sideNames[side]))
			record, err := o.wholeRun(ctx, side, strconv.Itoa(round+1), commands[side])
			if err != nil {
				return Results{}, err
			}
			results[side].Append(record)
		}
	}
	return results, nil
}

// wholeRun runs msgpath bench to its end, in a directory of the side, and reads its result. The
// exit code is ignored: a build that fails its own gate has still recorded what it measured.
func (o Options) wholeRun(ctx context.Context, side int, name string, args []string) (verdict.Record, error) {
	dir := filepath.Join(o.Out, sideNames[side], name)
	result := filepath.Join(dir, "bench.json")
	if err := os.RemoveAll(result); err != nil {
		return verdict.Record{}, fmt.Errorf("benchdiff: remove the previous result: %w", err)
	}
	_, failed := command.Output(ctx, "", nil, append(args, "--out="+dir)...)
	if ctx.Err() != nil {
		return verdict.Record{}, ctx.Err()
	}
	record, err := verdict.ReadFiles(result)
	if err != nil {
		return verdict.Record{}, fmt.Errorf("benchdiff: the build %s the change left no result: %w", sideNames[side], errors.Join(failed, err))
	}
	return record, nil
}
