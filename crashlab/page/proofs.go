package page

import (
	"fmt"
	"time"

	"github.com/msgpath/msgpath"
	"github.com/msgpath/msgpath/crashlab"
)

// Proofs returns the reports of package proof that are recorded in docs/benchmarks.
func Proofs() ([]crashlab.Report, error) {
	const file = "docs/benchmarks/crashlab-%s.json"
	return crashlab.ReadReports(msgpath.Proofs, fmt.Sprintf(file, "sqlite"), fmt.Sprintf(file, "postgres"), fmt.Sprintf(file, "gossipsub"))
}

// summarizeReport returns one line with the totals of r.
func summarizeReport(r crashlab.Report) string {
	where := r.Database
	if r.Transport == "gossipsub" {
		where += " between two relay nodes"
	}
	combinations, _, kills := r.Totals()
	return fmt.Sprintf("%s: %d combinations, %d kills, %d differences (%s, commit %s)",
		where, combinations, kills, len(r.Mismatches()), r.Date.Format(time.DateOnly), r.Commit)
}

// badges returns the badge text of each combination that was proved. The text describes the latest proof.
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
