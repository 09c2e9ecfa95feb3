package diff_test

import (
	"fmt"
	"os"

	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

// A benchmark of any project that reports its decodes, before and after a change.
func Example() {
	before, err := verdict.Read([]byte("BenchmarkRelay-8 1000 52000 ns/op 2 decodes/op\n"))
	if err != nil {
		fmt.Println(err)
	}
	after, err := verdict.Read([]byte("BenchmarkRelay-8 1000 61000 ns/op 3 decodes/op\n"))
	if err != nil {
		fmt.Println(err)
	}
	result := diff.Compare(before, after, diff.Options{})
	if err := diff.WriteText(os.Stdout, result); err != nil {
		fmt.Println(err)
	}
	fmt.Println("exit code", result.Exit)
	// Output:
	// WORSE: the code decodes every message once more, in Relay
	// Note: times were not compared (needs 5 runs a side); use msgpath check --times
	//
	// per message           before  after
	// Relay        decodes       2      3
	// exit code 1
}
