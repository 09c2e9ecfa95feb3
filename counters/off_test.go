//go:build !msgpathcounters

package counters_test

import (
	"context"
	"runtime/pprof"
	"testing"
	"unsafe"

	"github.com/msgpath/msgpath/counters"
)

// A production build carries nothing.
func TestNoSize(t *testing.T) {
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

// Names are not looked at: nothing may keep them in the binary.
func TestNewSiteKeepsNothing(t *testing.T) {
	counters.NewSite("no form")
	counters.NewSite("counters_test.a")
	if got := counters.Sites(); got != nil {
		t.Errorf("sites %q, want none", got)
	}
}

// The profiler labels of a program are neither replaced nor removed.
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
