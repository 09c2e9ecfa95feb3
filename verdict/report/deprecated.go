package report

import (
	"fmt"
	"io"

	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

// Input is what Write shows.
//
// Deprecated: Use [Page].
type Input struct {
	Sides []Side // a run, or a base and then a run
}

// Side is a named result.
//
// Deprecated: Use Page.Run and Page.Before.
type Side struct {
	Name   string
	Result verdict.Record
}

// Write writes the HTML page of a run, compared with its base if there is one.
//
// Deprecated: Use [WriteHTML].
func Write(w io.Writer, in Input) error {
	switch len(in.Sides) {
	case 1:
		return WriteHTML(w, Page{Run: in.Sides[0].Result})
	case 2:
		base, run := in.Sides[0], in.Sides[1]
		compared := diff.Compare(base.Result, run.Result, diff.Options{})
		return WriteHTML(w, Page{Run: run.Result, Before: &base.Result, BeforeName: base.Name, Diff: &compared})
	}
	return fmt.Errorf("report: write page: %d sides, want a run, or a base and a run", len(in.Sides))
}
