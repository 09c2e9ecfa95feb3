package trace

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/msgpath/msgpath/cmd/internal/gotree"
	"github.com/msgpath/msgpath/cmd/internal/trace/instrument"
	"github.com/msgpath/msgpath/internal/judge/accept"
	"github.com/msgpath/msgpath/internal/text/textfile"
)

// SettingsFile is the name of the file in a project's repository that holds its [Settings].
const SettingsFile = "msgpath-trace.yaml"

// Settings say what a project traces, and which findings it accepts.
type Settings struct {
	Per      string       // name of a function; each call of it counts as one message
	Events   []string     // more functions to trace, each as EVENT=PACKAGE.FUNCTION; see [instrument.Events]
	MinBytes int          `yaml:"min-bytes"` // size of the smallest event to record; 0 means the default
	Accept   []Acceptance // findings that are intended

	Allocations string // "strict" (the default): more allocations fail msgpath check; "advisory": they do not
	Aliasing    string // "advisory" (the default) or "strict"; see StrictAliasing
	Tests       *bool  // false keeps msgpath check from running any test
	Benchmarks  *bool  // if false, the verdict of msgpath check comes from the aliasing check alone

	AcceptList accept.List `yaml:"-"` // the YAML layout of Accept in the file
}

// RunsBenchmarks reports whether msgpath check compares the project's benchmarks.
func (s Settings) RunsBenchmarks() bool { return s.Benchmarks == nil || *s.Benchmarks }

// StrictAliasing reports whether msgpath check fails on a finding of its aliasing check that only asks for a review.
func (s Settings) StrictAliasing() bool { return s.Aliasing == "strict" }

// TracesAs reports whether s and other produce the same traced programs.
func (s Settings) TracesAs(other Settings) bool {
	return s.Per == other.Per && s.MinBytes == other.MinBytes && slices.Equal(s.Events, other.Events)
}

// RunsTests reports whether msgpath check may run the project's tests.
func (s Settings) RunsTests() bool { return s.Tests == nil || *s.Tests }

// StrictAllocs reports whether more allocations fail msgpath check.
func (s Settings) StrictAllocs() bool { return s.Allocations != "advisory" }

// Acceptance marks a finding as intended.
type Acceptance struct {
	Finding string // its id, as the report prints it
	Reason  string
}

func (s Settings) config() instrument.Config {
	return instrument.Config{Events: s.Events, Per: s.Per, MinBytes: s.MinBytes}
}

// FindSettings returns the nearest [SettingsFile] from dir up to the root of its repository,
// or "" if there is none.
func FindSettings(dir string) string {
	dir, err := gotree.RealPath(dir) // the parents of a link may be outside the repository
	for ; err == nil; dir = filepath.Dir(dir) {
		name := filepath.Join(dir, SettingsFile)
		if _, err := os.Stat(name); err == nil {
			return name
		}
		if _, err := os.Stat(filepath.Join(dir, ".git")); err == nil || dir == filepath.Dir(dir) {
			break
		}
	}
	return ""
}

// ReadSettings reads a file of settings. Its errors name the file.
func ReadSettings(name string) (s Settings, err error) {
	data, err := textfile.Read(name)
	if err != nil {
		return s, err
	}
	if data, err = textfile.Decode(data); err == nil {
		s, err = parseSettings(data)
	}
	if err != nil {
		return s, fmt.Errorf("%s: %w", name, err)
	}
	return s, nil
}

var (
	unknownField = regexp.MustCompile(`field (.+) not found in type \S+`)
	onlyComments = regexp.MustCompile(`^(\s|#.*)*$`)
)

func parseSettings(text []byte) (s Settings, err error) {
	if onlyComments.Match(text) {
		return s, nil
	}
	if err := yaml.Load(text, &s, yaml.WithKnownFields()); err != nil {
		cause := unknownField.ReplaceAllString(strings.TrimPrefix(err.Error(), "yaml: "), `unknown field "$1"`)
		return s, fmt.Errorf("%s; want per, min-bytes, allocations, aliasing, tests, benchmarks, a list of events, and under accept a list with finding and reason", cause)
	}
	if s.Allocations != "" && s.Allocations != "strict" && s.Allocations != "advisory" {
		return s, fmt.Errorf("allocations: %q: want strict or advisory", s.Allocations)
	}
	if s.Aliasing != "" && s.Aliasing != "strict" && s.Aliasing != "advisory" {
		return s, fmt.Errorf("aliasing: %q: want strict or advisory", s.Aliasing)
	}
	if !s.RunsTests() && !s.RunsBenchmarks() {
		return s, errors.New("tests and benchmarks are both false, which leaves nothing to check: remove one of them")
	}
	for i, a := range s.Accept {
		if a.Finding == "" {
			return s, fmt.Errorf("accept: entry %d has no finding: copy the id that was printed with the finding", i+1)
		}
	}
	if err := s.config().Validate(); err != nil {
		return s, errors.New(strings.NewReplacer("--per", "per", "--min-bytes", "min-bytes").Replace(err.Error()))
	}
	s.AcceptList, err = acceptListOf(text)
	return s, err
}

// acceptListOf returns the YAML layout of the list of accepted findings in text, which must be valid settings.
func acceptListOf(text []byte) (accept.List, error) {
	var file struct{ Accept yaml.Node }
	if err := yaml.Load(text, &file); err != nil {
		return accept.List{}, err
	}
	switch list := file.Accept; {
	case list.IsZero():
		return accept.List{}, nil
	case len(list.Content) == 0:
		return accept.List{Form: accept.Empty}, nil
	case list.Style&yaml.FlowStyle != 0:
		return accept.List{Form: accept.Flow}, nil
	default:
		return accept.List{Form: accept.Block, Indent: list.Column - 1}, nil
	}
}
