package machine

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

// Profile collects a CPU profile of the measured part of each run, and merges the profiles.
type Profile struct {
	To          io.Writer // receives the merged profile; if nil, no profile is taken
	runProfiles []*profile.Profile
}

// During calls measure and profiles the call. The profile leaves out the functions that measure passes to
// Meter.Exclude.
func (p *Profile) During(measure func() error) error {
	if p.To == nil {
		return measure()
	}
	var data bytes.Buffer
	if err := pprof.StartCPUProfile(&data); err != nil {
		return fmt.Errorf("bench: start CPU profile: %w", err)
	}
	counters.Labelling(true) // turn on the pprof labels that counters.Label sets
	measureErr := measure()
	counters.Labelling(false)
	pprof.StopCPUProfile()
	runProfile, err := profile.Parse(&data)
	if err != nil {
		return errors.Join(measureErr, fmt.Errorf("bench: read CPU profile: %w", err))
	}
	excludeFuncName := runtime.FuncForPC(reflect.ValueOf((*Meter).Exclude).Pointer()).Name()
	runProfile.FilterSamplesByName(nil, regexp.MustCompile(regexp.QuoteMeta(excludeFuncName)), nil, nil)
	p.runProfiles = append(p.runProfiles, runProfile)
	return measureErr
}

// Write merges the profiles of all runs and writes the result to p.To.
func (p *Profile) Write() error {
	if p.To == nil {
		return nil
	}
	if len(p.runProfiles) == 0 { // no run was profiled, so write a profile without samples, which pprof can read
		if err := p.During(func() error { return nil }); err != nil {
			return err
		}
	}
	merged, err := profile.Merge(p.runProfiles)
	if err == nil {
		err = merged.Write(p.To)
	}
	if err != nil {
		return fmt.Errorf("bench: write CPU profile: %w", err)
	}
	return nil
}
