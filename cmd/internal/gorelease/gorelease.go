// Package gorelease recognises a release of Go that is newer than msgpath, and tells the user what to do about it.
package gorelease

import (
	"context"
	"fmt"
	"go/version"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/cmd/internal/trace/instrument"
	"github.com/msgpath/msgpath/internal/process/command"
)

// LastTested is the latest release of Go that msgpath was tested with. It is a variable so that tests can lower it.
var LastTested = instrument.Newest

// Major returns the major release, such as go1.27, that a value of GOVERSION names, or "" if it names none.
// The value may have several words: distributions add some after the release, and a development build has one before.
func Major(goVersion string) string {
	words := strings.Fields(goVersion)
	if at := slices.IndexFunc(words, version.IsValid); at >= 0 {
		return version.Lang(words[at])
	}
	return ""
}

// IsUntested reports whether GOVERSION names a release later than [LastTested], or none at all.
func IsUntested(goVersion string) bool {
	release := Major(goVersion)
	return release == "" || version.Compare(release, LastTested) > 0
}

// Remedy returns the advice to print when an untested release of Go has caused a failure.
func Remedy() string { return "upgrade msgpath, or set GOTOOLCHAIN=" + LastTested + ".0" }

// Explain adds [Remedy] to loadErr, an error from loading packages, if the go command in dir is an untested release.
// The advice begins with "if this code builds", because the user's code may be at fault instead of the release.
func Explain(ctx context.Context, dir string, loadErr error) error {
	release, err := command.Text(ctx, dir, nil, "go", "env", "GOVERSION")
	if err != nil || !IsUntested(release) {
		return loadErr
	}
	return fmt.Errorf("%w; msgpath was tested with releases up to %s, so if this code builds with %s, %s",
		loadErr, LastTested, release, Remedy())
}
