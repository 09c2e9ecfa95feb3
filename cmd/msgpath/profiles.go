package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"runtime/trace"

	"github.com/msgpath/msgpath/bench"
)

// profileFlags name the output files for profiles, each of which covers all runs. Only the CPU profile excludes set-up.
type profileFlags struct {
	CPU   string `name:"cpuprofile" placeholder:"FILE" help:"Write a CPU profile of the measured path, without set-up; samples have the labels site and node. With any profile, all runs share one process."`
	Mem   string `name:"memprofile" placeholder:"FILE" help:"Write an allocation profile."`
	Mutex string `name:"mutexprofile" placeholder:"FILE" help:"Write a mutex contention profile."`
	Block string `name:"blockprofile" placeholder:"FILE" help:"Write a blocking profile."`
	Trace string `name:"trace" placeholder:"FILE" help:"Write an execution trace."`
}

// A profile is one kind of profile, with its flag and the name of its output file. begin is called with the open file.
// It starts profiling, and returns the function that finishes the profile.
type profile struct {
	flag, file string
	begin      func(*os.File, *bench.Options) (end func() error, err error)
}

// requestedProfiles returns the profiles whose flags were given.
func (f profileFlags) requestedProfiles() (all []profile) {
	for _, p := range []profile{
		{"memprofile", f.Mem, func(file *os.File, _ *bench.Options) (func() error, error) {
			return func() error {
				runtime.GC() // the profile has only the allocations before the last collection
				return pprof.Lookup("allocs").WriteTo(file, 0)
			}, nil
		}},
		{"mutexprofile", f.Mutex, func(file *os.File, _ *bench.Options) (func() error, error) {
			oldFraction := runtime.SetMutexProfileFraction(1)
			return func() error {
				defer runtime.SetMutexProfileFraction(oldFraction)
				return pprof.Lookup("mutex").WriteTo(file, 0)
			}, nil
		}},
		{"blockprofile", f.Block, func(file *os.File, _ *bench.Options) (func() error, error) {
			runtime.SetBlockProfileRate(1)
			return func() error {
				defer runtime.SetBlockProfileRate(0)
				return pprof.Lookup("block").WriteTo(file, 0)
			}, nil
		}},
		{"trace", f.Trace, func(file *os.File, _ *bench.Options) (func() error, error) {
			end := func() error {
				trace.Stop()
				return nil
			}
			return end, trace.Start(file)
		}},
		{"cpuprofile", f.CPU, func(file *os.File, o *bench.Options) (func() error, error) {
			o.CPUProfile = file
			return func() error { return nil }, nil
		}},
	} {
		if p.file != "" {
			all = append(all, p)
		}
	}
	return all
}

// validate returns an error if a profile's file is "-", is also the file of another profile, or is one of the result
// files in folder.
func (f profileFlags) validate(folder string) error {
	purposeByPath := make(map[string]string) // keyed by absolute path
	for _, result := range resultFiles {
		path, err := filepath.Abs(filepath.Join(folder, result.name))
		if err != nil {
			return err
		}
		purposeByPath[path] = "the results"
	}
	var errs []error
	for _, p := range f.requestedProfiles() {
		path, err := filepath.Abs(p.file)
		switch {
		case err != nil:
			errs = append(errs, err)
		case p.file == "-":
			errs = append(errs, fmt.Errorf("--%s -: want a file: stdout is for results", p.flag))
		case purposeByPath[path] != "":
			errs = append(errs, fmt.Errorf("--%s %s: that file is for %s", p.flag, p.file, purposeByPath[path]))
		}
		purposeByPath[path] = "--" + p.flag
	}
	return errors.Join(errs...)
}

// startProfiles starts the requested profiles. stop ends them and writes their files.
func (f profileFlags) startProfiles(o *bench.Options) (stop func() error, err error) {
	var ends []func() error
	stop = func() error {
		var errs []error
		for i := len(ends) - 1; i >= 0; i-- {
			errs = append(errs, ends[i]())
		}
		if err := errors.Join(errs...); err != nil {
			return fmt.Errorf("write profiles: %w", err)
		}
		return nil
	}
	for _, p := range f.requestedProfiles() {
		file, err := os.Create(p.file)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("--%s: %w", p.flag, err), stop())
		}
		end, err := p.begin(file, o)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("--%s: %w", p.flag, err), file.Close(), stop())
		}
		ends = append(ends, func() error { return errors.Join(end(), file.Close()) })
	}
	return stop, nil
}
