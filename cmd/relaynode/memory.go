package main

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"runtime/debug"
	"strconv"
	"strings"
)

// off turns the garbage collector or the memory limit off, as in GOGC and GOMEMLIMIT.
const off = "off"

// parseGOGC parses the value of --gogc, a percentage of at least 1. It returns -1 for "off".
func parseGOGC(text string) (percent int, err error) {
	if text == off {
		return -1, nil
	}
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n < 1 {
		return 0, fmt.Errorf("%q: want a percentage of at least 1, or off", text)
	}
	return int(n), nil
}

// sizeUnits are the units of GOMEMLIMIT, the longest names first.
var sizeUnits = []struct {
	unit  string
	bytes int64
}{{"KiB", 1 << 10}, {"MiB", 1 << 20}, {"GiB", 1 << 30}, {"TiB", 1 << 40}, {"B", 1}, {"", 1}}

// parseMemoryLimit parses a number of bytes as GOMEMLIMIT does, but refuses 0. It returns math.MaxInt64 for "off".
func parseMemoryLimit(text string) (bytes int64, err error) {
	if text == off {
		return math.MaxInt64, nil
	}
	if bytes, err = parseSize(text); err != nil {
		err = fmt.Errorf("%w, or off", err)
	}
	return bytes, err
}

// parseSize parses a number of bytes with one of GOMEMLIMIT's units.
func parseSize(text string) (bytes int64, err error) {
	for _, s := range sizeUnits {
		number, ok := strings.CutSuffix(text, s.unit)
		if !ok {
			continue
		}
		n, err := strconv.ParseInt(number, 10, 64)
		if err != nil || n < 1 || n > math.MaxInt64/s.bytes {
			break
		}
		return n * s.bytes, nil
	}
	return 0, fmt.Errorf("%q: want a size, for example 512MiB or 2GiB", text)
}

// checkGCFlags reports everything wrong with --gogc and --memory-limit. It refuses --gogc off without
// a memory limit, since the heap would grow until the kernel kills the process.
func (f flags) checkGCFlags() error {
	var errs []error
	if f.GOGC != "" {
		_, err := parseGOGC(f.GOGC)
		errs = append(errs, flagError("--gogc", err))
	}
	if f.MemoryLimit != "" {
		_, err := parseMemoryLimit(f.MemoryLimit)
		errs = append(errs, flagError("--memory-limit", err))
	}
	if f.GOGC == off && (f.MemoryLimit == off || f.MemoryLimit == "" && debug.SetMemoryLimit(-1) == math.MaxInt64) {
		errs = append(errs, errors.New("--gogc: off needs a --memory-limit: nothing would ever be collected"))
	}
	return errors.Join(errs...)
}

// applyGCFlags applies --gogc and --memory-limit, which must be valid. If a flag is not set,
// the runtime keeps its own setting, from GOGC or GOMEMLIMIT.
func (f flags) applyGCFlags(logger *slog.Logger) {
	if f.GOGC != "" {
		percent, _ := parseGOGC(f.GOGC)
		debug.SetGCPercent(percent)
	}
	if f.MemoryLimit != "" {
		limit, _ := parseMemoryLimit(f.MemoryLimit)
		debug.SetMemoryLimit(limit)
	}
	if f.GOGC != "" || f.MemoryLimit != "" {
		logger.Info("garbage collector set", "gogc", f.GOGC, "memory_limit", f.MemoryLimit)
	}
}
