package main

import (
	"os"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/msgpath/msgpath/cmd/internal/gorelease"
)

func TestMain(m *testing.M) {
	if release := os.Getenv("TEST_LAST_GO"); release != "" { // lets a script make the installed Go look untested
		gorelease.LastTested = release
	}
	testscript.Main(m, map[string]func(){"msgpath-check": main})
}

func TestFlags(t *testing.T) {
	testscript.Run(t, testscript.Params{Files: []string{"testdata/flags.txtar"}, RequireExplicitExec: true})
}
