package instrument

import (
	"crypto/sha256"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/msgpath/msgpath/cmd/internal/trace/edit"
	"github.com/msgpath/msgpath/internal/trace/recorder"
	"github.com/msgpath/msgpath/internal/trace/recorder/tracefile"
	"github.com/msgpath/msgpath/internal/trace/shell"
)

// Config holds the settings of a traced build. Every call of [Tool] in the build gets the same ones.
type Config struct {
	Events   []string // additional events, each written like a line of [Events]
	Per      string   // names the function that handles one message per call, "" for none
	MinBytes int      // size of the smallest event that is counted; 0 is the recorder's default
	Progress string   // path of a file to which each compiled package appends the name of its directory in $WORK
	Mode     Mode
}

// A Mode says what kind of program a build makes.
type Mode int

const (
	// Traced programs write a trace.
	Traced Mode = iota
	// Idle programs are built from the same compiled packages as Traced ones, but write no trace. They can still
	// count the calls of changed functions in [tracefile.Marks].
	Idle
	// Plain programs are not instrumented. The build only reports its progress.
	Plain
)

const configEnvVar = "MSGPATH_TRACE_CONFIG"

// Validate reports everything that is wrong with c.
func (c Config) Validate() error {
	_, eventsErr := parseEvents(c.Events)
	_, perErr := parsePer(c.Per)
	var sizeErr error
	if c.MinBytes < 0 || c.MinBytes > 1<<30 {
		sizeErr = fmt.Errorf("--min-bytes %d: want a number from 1 to %d", c.MinBytes, 1<<30)
	}
	return errors.Join(eventsErr, perErr, sizeErr)
}

// Environment returns the environment variable, as NAME=VALUE, that passes c to [Tool].
func (c Config) Environment() string {
	text, _ := json.Marshal(c) // encoding strings and numbers cannot fail
	return configEnvVar + "=" + string(text)
}

func readConfig() (c Config, err error) {
	if err := json.Unmarshal([]byte(os.Getenv(configEnvVar)), &c); err != nil {
		return c, errors.New("the go command calls this; you want: msgpath trace go build")
	}
	return c, c.Validate()
}

//go:embed *.go
var instrumentSource embed.FS

// digest returns a hash of the settings and the source code that determine how a tool's output is instrumented.
func (c Config) digest(tool string) ([]byte, error) {
	sum := sha256.New()
	fmt.Fprintf(sum, "%q %q %q", Events, c.Events, c.Per)
	// Package shell affects the rewritten source only through these two names.
	fmt.Fprintf(sum, "%q %q", shell.BodyPrefix, shell.Runner)
	if tool == "link" {
		fmt.Fprint(sum, c.MinBytes, c.Mode)
	}
	for _, files := range []fs.FS{instrumentSource, injectFiles, edit.Source, recorder.Source, tracefile.Source} {
		err := fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() || strings.HasSuffix(name, "_test.go") {
				return err
			}
			text, err := fs.ReadFile(files, name)
			sum.Write(text)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return sum.Sum(nil)[:16], nil //msgpath:uncounted this tool's own files
}
