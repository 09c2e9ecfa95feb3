package counters_test

import (
	"fmt"

	"github.com/msgpath/msgpath/counters"
)

var siteExample = counters.NewSite("example.handler")

func Example() {
	node := counters.New()
	before := counters.Load(node)

	// Count next to the work.
	if counters.Enabled {
		counters.Decode(node, siteExample, 65_000)
		counters.Hash(node, siteExample, 64_960)
	}

	if !counters.Enabled {
		fmt.Println("n/a") // a build without counters must not report 0
		return
	}
	total := counters.Total(counters.Since(before, counters.Load(node)))
	fmt.Printf("decodes: %d (%d bytes)\n", total.Decodes, total.DecodedBytes)
	fmt.Printf("hashes: %d (%d bytes)\n", total.Hashes, total.HashedBytes)

	// With the build tag msgpathcounters, this prints:
	//
	//	decodes: 1 (65000 bytes)
	//	hashes: 1 (64960 bytes)
}
