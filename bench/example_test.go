package bench_test

import (
	"context"
	"fmt"

	"github.com/msgpath/msgpath/bench"
)

// This measures the relay's zerocopy path once, on a single node without a network (the scenario micro).
func Example() {
	o := bench.DefaultOptions()
	o.Scenarios, o.Paths = []string{bench.Micro}, []string{"zerocopy"}
	o.Messages, o.WarmupMicro, o.Runs = 20, 5, 1
	record, err := bench.Run(context.Background(), o)
	if err != nil {
		fmt.Println(err)
		return
	}
	for _, run := range record.Runs {
		fmt.Println(run.Name(), "delivered", run.Nodes[0].Delivered, "unusable", run.Unusable != "")
	}
	// Output:
	// micro zerocopy delivered 20 unusable false
}
