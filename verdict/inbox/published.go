package inbox

import (
	_ "embed" // the published figures
	"fmt"
)

var (
	//go:embed published/baseline.json
	publishedBaseline []byte
	//go:embed published/sustained.json
	publishedSustained []byte
)

// Published returns the results that were published for @nestarc/inbox, a transactional inbox for Node.js: two runs
// of each benchmark. The sustained runs were published only as tables of rounded figures, so they have no samples.
//
// The figures are from 2026-10-28-preview1-run2.json, -run3.json and -sustained-local.md in docs/benchmarks of
// @nestarc/inbox 0.2.0.
func Published() Results {
	baseline, err := Read(publishedBaseline)
	if err != nil {
		panic(fmt.Sprintf("inbox: read published baseline: %v", err)) // the file is embedded, so this is a bug
	}
	sustained, err := Read(publishedSustained)
	if err != nil {
		panic(fmt.Sprintf("inbox: read published sustained: %v", err))
	}
	return Results{Baseline: baseline.Baseline, Sustained: sustained.Sustained}
}
