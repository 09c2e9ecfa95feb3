package page

import (
	"fmt"
	"time"

	"github.com/msgpath/msgpath"
	"github.com/msgpath/msgpath/crashlab"
)

// Proofs returns the reports in docs/benchmarks. Package proof made them by killing real processes and comparing
// the outcome with the model.
func Proofs() ([]crashlab.Report, error) {
	const file = "docs/benchmarks/crashlab-%s.json"
	return crashlab.ReadReports(msgpath.Proofs, fmt.Sprintf(file, "sqlite"), fmt.Sprintf(file, "postgres"), fmt.Sprintf(file, "gossipsub"))
}

// summarizeReport returns one line with the totals of r.
func summarizeReport(r crashlab.Report) string {
	setup := r.Database
	if r.Transport == "gossipsub" {
		setup += " between two relay nodes"
	}
	combinations, _, kills := r.Totals()
	return fmt.Sprintf("%s: %d combinations, %d kills, %d differences (%s, commit %s)",
		setup, combinations, kills, len(r.Mismatches()), r.Date.Format(time.DateOnly), r.Commit)
}

// badges returns a label such as "Proved by 2 kills on DATE with COMMIT" for each combination that a report confirms.
// If several reports confirm a combination, the label describes the latest.
func badges(reports []crashlab.Report) map[crashlab.Combination]string {
	badgeOf := make(map[crashlab.Combination]string)
	latest := make(map[crashlab.Combination]time.Time)
	for _, r := range reports {
		for _, o := range r.Orders {
			if o.Mismatch != "" || o.Acknowledges != crashlab.Completed || r.Date.Before(latest[o.Combination]) {
				continue
			}
			latest[o.Combination] = r.Date
			kills := fmt.Sprintf(" by %d kills", len(o.Killed))
			switch len(o.Killed) {
			case 0: // nothing dies in this combination
				kills = ""
			case 1:
				kills = " by a kill"
			}
			badgeOf[o.Combination] = fmt.Sprintf("Proved%s on %s with %.7s", kills, r.Date.Format(time.DateOnly), r.Commit)
		}
	}
	return badgeOf
}
