package gate_test

import (
	"fmt"
	"os"

	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/gate"
)

func Example() {
	run, err := verdict.Read([]byte("BenchmarkEcho 1000 12345 ns/op 2 decodes/op 1 hashes/op\n"))
	if err != nil {
		panic(err)
	}
	budget, err := gate.Parse("echo.yaml", []byte(`
limits:
  - name: a message is decoded once
    metric: decodes/msg
    max: 1
  - name: a message is hashed once
    metric: hashes/msg
    max: 1
`))
	if err != nil {
		panic(err)
	}
	report := gate.Judge([]gate.Budget{budget}, run, nil)
	if err := gate.WriteText(os.Stdout, report); err != nil {
		panic(err)
	}
	fmt.Println("exit code", report.ExitCode())
	// Output:
	// failed: a message is decoded once
	//   Echo: decodes/msg is 2, allowed is at most 1
	// 1 failed, 1 limit passes
	// exit code 1
}
