// Command runaudit audits the counters of the checkout in the working directory, for make vet. It exits with 1 if the
// audit has a finding or cannot finish.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"

	"github.com/msgpath/msgpath/cmd/msgpath/internal/audit"
	"github.com/msgpath/msgpath/cmd/msgpath/internal/heartbeat"
)

func main() {
	log.SetFlags(0)
	log.SetPrefix("audit: ")
	log.Print("running the routes in a build with probes")
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	report, err := run(ctx)
	stop()
	if err != nil {
		log.Fatal(err)
	}
	for _, f := range report.Findings {
		fmt.Println(f)
	}
	if len(report.Findings) > 0 {
		log.Fatal(audit.Remedy)
	}
	log.Printf("on %d routes, each pass over a payload is counted or declared", report.Routes)
}

func run(ctx context.Context) (audit.Report, error) {
	defer heartbeat.Still(os.Stderr, "auditing the routes")()
	node, err := audit.NodePackages(ctx, ".")
	if err != nil {
		return audit.Report{}, err
	}
	return audit.Run(ctx, ".", node)
}
