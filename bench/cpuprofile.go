package bench

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"runtime"
	"runtime/pprof"

	"github.com/google/pprof/profile"

	"github.com/msgpath/msgpath/counters"
)

// cpuProfile collects a CPU profile of the measured part of each run.
type cpuProfile struct {
	to    io.Writer // nil: no profile is taken
	parts []*profile.Profile
}

// during profiles measure, without the work that it passes to meter.exclude.
func (p *cpuProfile) during(measure func() error) error {
	if p.to == nil {
		return measure()
	}
	var data bytes.Buffer
	if err := pprof.StartCPUProfile(&data); err != nil {
		return fmt.Errorf("bench: start CPU profile: %w", err)
	}
	counters.Labelling(true)
	measured := measure()
	counters.Labelling(false)
	pprof.StopCPUProfile()
	part, err := profile.Parse(&data)
	if err != nil {
		return errors.Join(measured, fmt.Errorf("bench: read CPU profile: %w", err))
	}
	excluded := runtime.FuncForPC(reflect.ValueOf((*meter).exclude).Pointer()).Name()
	part.FilterSamplesByName(nil, regexp.MustCompile(regexp.QuoteMeta(excluded)), nil, nil)
	p.parts = append(p.parts, part)
	return measured
}

// write merges the profiles of all runs.
func (p *cpuProfile) write() error {
	if p.to == nil {
		return nil
	}
	if len(p.parts) == 0 { // no run got that far: pprof still reads a profile without samples
		if err := p.during(func() error { return nil }); err != nil {
			return err
		}
	}
	merged, err := profile.Merge(p.parts)
	if err == nil {
		err = merged.Write(p.to)
	}
	if err != nil {
		return fmt.Errorf("bench: write CPU profile: %w", err)
	}
	return nil
}
