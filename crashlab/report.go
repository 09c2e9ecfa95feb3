package crashlab

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"text/tabwriter"
	"time"
)

// Report is the result of a proof. A proof (see package proof) runs real processes for each Combination that it
// covers, kills them at that combination's crash points, and compares the outcome with this package's model.
type Report struct {
	Date      time.Time `json:"date"`
	Commit    string    `json:"commit"` // Git commit of the processes' source; ends in "+dirty" if that had changes
	Database  string    `json:"database"`
	Transport string    `json:"transport"`
	CPUs      int       `json:"cpus"`
	Seconds   float64   `json:"seconds"`
	Orders    []Order   `json:"orders,omitempty"`
}

// Order is the outcome of one test case of a proof, in which a producer and a consumer process one order.
type Order struct {
	Combination
	Acknowledges string   `json:"acknowledges"` // Completed or Accepted
	Processes    int      `json:"processes"`    // number of processes that were started
	Killed       []string `json:"killed"`       // crash points at which processes died, in order

	Publications int     `json:"publications"`
	Deliveries   int     `json:"deliveries"`
	Effects      int     `json:"effects"`
	Verdict      Verdict `json:"verdict"`
	Mismatch     string  `json:"mismatch,omitempty"` // what differs from the model, with the real and predicted steps
}

// Values of Order.Acknowledges, which says when the consumer acknowledges a delivery.
const (
	Completed = "completed" // once the effect is committed
	Accepted  = "accepted"  // once the inbox has stored the message
)

// ReadReports reads one Report from each of the named JSON files.
func ReadReports(files fs.FS, names ...string) ([]Report, error) {
	reports := make([]Report, len(names))
	for i, name := range names {
		text, err := fs.ReadFile(files, name)
		if err == nil {
			err = json.Unmarshal(text, &reports[i])
		}
		if err != nil {
			return nil, fmt.Errorf("crashlab: %s: %w", name, err)
		}
	}
	return reports, nil
}

// Mismatches returns the orders that differ from the model.
func (r Report) Mismatches() (mismatches []Order) {
	for _, o := range r.Orders {
		if o.Mismatch != "" {
			mismatches = append(mismatches, o)
		}
	}
	return mismatches
}

// Totals returns the number of distinct combinations in r, of processes started, and of processes killed.
func (r Report) Totals() (combinations, processes, kills int) {
	distinct := make(map[Combination]bool)
	for _, o := range r.Orders {
		distinct[o.Combination] = true
		processes += o.Processes
		kills += len(o.Killed)
	}
	return len(distinct), processes, kills
}

// WriteReports writes each mismatch, and then a table with a line for each report.
func WriteReports(w io.Writer, reports ...Report) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "Database\tTransport\tCombinations\tProcesses\tKills\tMismatches\tSeconds\tDate\tCommit")
	for _, r := range reports {
		mismatches := r.Mismatches()
		for _, o := range mismatches {
			fmt.Fprintf(w, "MISMATCH %v, acknowledges what is %s\n%s\n", o.Values(), o.Acknowledges, o.Mismatch)
		}
		combinations, processes, kills := r.Totals()
		fmt.Fprintf(table, "%s\t%s\t%d\t%d\t%d\t%d\t%.0f\t%s\t%s\n", r.Database, r.Transport, combinations, processes, kills, len(mismatches), r.Seconds, r.Date.Format(time.DateOnly), r.Commit)
	}
	return table.Flush()
}

// JSON returns the report with each order on a line of its own.
func (r Report) JSON() ([]byte, error) {
	orders := r.Orders
	r.Orders = nil
	head, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return nil, err
	}
	text := bytes.NewBuffer(bytes.TrimSuffix(head, []byte("\n}")))
	separator := ",\n  \"orders\": [\n    "
	for _, o := range orders {
		line, err := json.Marshal(o)
		if err != nil {
			return nil, err
		}
		text.WriteString(separator)
		text.Write(line)
		separator = ",\n    "
	}
	text.WriteString("\n  ]\n}\n")
	return text.Bytes(), nil
}
