//go:build msgpathcounters

package main

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/msgpath/msgpath/verdict"
)

func TestCSVHasTheCountsOfEachNode(t *testing.T) {
	var csv bytes.Buffer
	if err := measure(t.Context(), &csv); err != nil {
		t.Fatal(err)
	}
	record, err := verdict.Read(csv.Bytes())
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, f := range record.Facts {
		got = append(got, fmt.Sprintf("%s %s %s %g", f.Node, f.Site, f.Event, f.Count))
	}
	slices.Sort(got)
	want := []string{
		"A ownrelay.handle copy 1",
		"A ownrelay.handle decode 1",
		"A ownrelay.handle hash 1",
		"A ownrelay.publish encode 1",
		"B ownrelay.handle copy 1",
		"B ownrelay.handle decode 1",
		"B ownrelay.handle hash 1",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
