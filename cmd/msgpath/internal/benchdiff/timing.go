package benchdiff

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/msgpath/msgpath/bench"
	"github.com/msgpath/msgpath/cmd/internal/rounds"
	"github.com/msgpath/msgpath/internal/command"
	"github.com/msgpath/msgpath/internal/interleave"
	"github.com/msgpath/msgpath/verdict"
)

// TimeSlices times each series in rounds of two interleaved workers.
func (o Options) TimeSlices(ctx context.Context, workers [2][]string, series []verdict.Series) (results Results, err error) {
	counts, err := o.chooseRounds(ctx, workers, series)
	if err != nil {
		return Results{}, err
	}
	steps, most := 0, 0
	for _, count := range counts {
		steps += count
		most = max(most, count)
	}
	progress := bench.NewProgress(o.Log, steps)
	defer progress.Done()
	for round := 1; round <= most; round++ { // outermost, so that a noisy spell costs each series one round
		for _, s := range series {
			if round > counts[s] {
				continue
			}
			progress.Step(fmt.Sprintf("round %d of %s", round, s.Name()))
			pair, err := o.runPair(ctx, workers, s)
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

func (o Options) runPair(ctx context.Context, workers [2][]string, s verdict.Series) ([]verdict.Record, error) {
	return interleave.Run(ctx, []interleave.Job{{Command: workers[0], Series: s}, {Command: workers[1], Series: s}}, o.Log)
}

// chooseRounds returns the number of rounds of each series. Each scenario has a pilot and a time limit of its own.
func (o Options) chooseRounds(ctx context.Context, workers [2][]string, series []verdict.Series) (map[verdict.Series]int, error) {
	counts := make(map[verdict.Series]int)
	for _, s := range series {
		counts[s] = o.Rounds
	}
	for _, first := range series {
		if counts[first] > 0 {
			continue
		}
		if o.Log != nil {
			fmt.Fprintf(o.Log, "msgpath: measuring the noise of %s, to choose the number of rounds\n", first.Scenario)
		}
		scenario := slices.DeleteFunc(slices.Clone(series), func(s verdict.Series) bool { return s.Scenario != first.Scenario })
		chosen, err := rounds.Choose(len(scenario), len(series), func(i int) (before, after float64, err error) {
			pair, err := o.runPair(ctx, workers, scenario[i])
			if err != nil {
				return 0, 0, err
			}
			return cpuTime(pair[0]), cpuTime(pair[1]), nil
		})
		if err != nil {
			return nil, err
		}
		for i, s := range scenario {
			counts[s] = chosen[i]
		}
	}
	return counts, nil
}

// cpuTime returns the CPU time per message of a record with one run, or 0 if that is invalid.
func cpuTime(r verdict.Record) float64 {
	if values := r.Index().Values(r.Runs[0].Series, verdict.CPUTime, verdict.Where{}); len(values) > 0 {
		return values[0]
	}
	return 0
}

// wholeRuns is the default number of rounds for a build without workers. They are too slow for a pilot.
const wholeRuns = 12

// timeWholeRuns runs both commands in the order A B, B A.
func (o Options) timeWholeRuns(ctx context.Context, commands [2][]string) (results Results, err error) {
	count := cmp.Or(o.Rounds, wholeRuns)
	progress := bench.NewProgress(o.Log, 2*count)
	defer progress.Done()
	for round := range count {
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
