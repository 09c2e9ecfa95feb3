//go:build !msgpathcounters

package counters_test

import (
	"context"
	"runtime/pprof"
	"testing"
	"unsafe"

	"github.com/msgpath/msgpath/counters"
)

func TestSetAndSiteHaveZeroSize(t *testing.T) {
	type node struct {
		counters.Set
		counters.Site
		Messages uint64
	}
	for name, size := range map[string]uintptr{
		"Set":                          unsafe.Sizeof(counters.Set{}),
		"Site":                         unsafe.Sizeof(counters.Site{}),
		"the Set and Site of a struct": unsafe.Sizeof(node{}) - unsafe.Sizeof(uint64(0)),
	} {
		if size != 0 {
			t.Errorf("%s: %d bytes, want 0", name, size)
		}
	}
	if counters.Enabled {
		t.Error("Enabled in a build without the tag")
	}
}

// Without counters, NewSite must accept even malformed and duplicate names. A check would keep the names in the binary.
func TestNewSiteKeepsNothing(t *testing.T) {
	counters.NewSite("no form")
	counters.NewSite("counters_test.a")
	if got := counters.Sites(); got != nil {
		t.Errorf("sites %q, want none", got)
	}
}

// Without counters, Label and End must leave the program's own pprof labels in place.
func TestLabelDoesNothing(t *testing.T) {
	counters.Labelling(true)
	defer counters.Labelling(false)
	set := counters.New()
	counters.Name(set, "B")
	pprof.Do(context.Background(), pprof.Labels("own", "label"), func(context.Context) {
		labelled := counters.Label(set, counters.Site{})
		during := labelsHere(t)
		labelled.End()
		if after, want := labelsHere(t), `{"own":"label"}`; during != want || after != want {
			t.Errorf("labels %s before End and %s after it, want %s", during, after, want)
		}
	})
}
