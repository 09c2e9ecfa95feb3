package acceptance

import (
	"context"
	"strings"

	"github.com/msgpath/msgpath/bench"
	"github.com/msgpath/msgpath/relay"
)

// watchedOptions are those of a short session in which every node checks its stages for writes. The measured
// runs cannot do that, because the check reads each message before and after every stage.
func watchedOptions() bench.Options {
	o := bench.CountsOptions()
	o.Scenarios = []string{bench.Macro}
	o.Messages = 20
	o.WarmupMacro = 0
	o.Cold = true
	return o
}

// findWriter runs a session, and names the first stage that wrote to a message which it shares with others.
func findWriter(ctx context.Context, o bench.Options) result {
	watched, err := bench.Run(ctx, o)
	if err != nil {
		return notRun("%v", err)
	}
	found := pass("no validator, observer or consumer changed a message in %d untimed runs, some with a light client", len(watched.Runs))
	for _, run := range watched.Runs {
		switch {
		case strings.Contains(run.Unusable, relay.ErrModified.Error()):
			return fail("%s: %s", run.Series.Name(), run.Unusable)
		case run.Unusable != "":
			found = notRun("the untimed run of %s is invalid: %s", run.Series.Name(), run.Unusable)
		}
	}
	return found
}
