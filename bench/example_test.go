package bench_test

import (
	"context"
	"fmt"
	"log"

	"github.com/msgpath/msgpath/bench"
	"github.com/msgpath/msgpath/verdict"
)

// This counts the decodes of two of the relay's paths, on a single node without a network (the scenario micro).
func Example() {
	o := bench.DefaultOptions()
	o.Scenarios, o.Paths = []string{bench.Micro}, []string{"baseline", "zerocopy"}
	o.Messages, o.WarmupMicro, o.Runs = 20, 5, 1
	record, err := bench.Run(context.Background(), o)
	if err != nil {
		log.Fatal(err)
	}
	for _, run := range record.Runs {
		if run.Unusable != "" {
			log.Fatal(run.Unusable)
		}
	}
	for _, path := range o.Paths {
		series := verdict.Series{Scenario: bench.Micro, Path: path}
		decodes := record.Values(series, "decodes/msg", verdict.Where{}) // one value for each run
		if len(decodes) == 0 {
			fmt.Println(series.Name(), "decodes/msg: n/a") // a build without counters
			continue
		}
		fmt.Println(series.Name(), "decodes/msg:", decodes[0])
	}

	// With the build tag msgpathcounters, this prints:
	//
	//	micro baseline decodes/msg: 2
	//	micro zerocopy decodes/msg: 1
}
