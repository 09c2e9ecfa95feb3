package main

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

const envPrefix = "RELAYNODE_"

// A setting is the value of a flag in the environment or the config file.
type setting struct {
	origin string   // the variable, or file and line
	values []string // one, unless the flag is repeatable
}

// settings is a kong.Resolver for the flags that are not on the command line. kong's own support
// for the environment ranks it below files, and its JSON loader ignores unknown keys.
type settings struct {
	environ []string // as of os.Environ

	byFlag  map[string]setting // nil: not loaded
	used    map[string]string  // the origin of each flag that took its value from here
	texts   []string           // all values, also overridden ones: they may hold passwords
	unknown []string           // variables with envPrefix that name no flag
}

// BeforeResolve is kong's hook between reading the command line and resolving the other flags.
func (f *flags) BeforeResolve(ctx *kong.Context) error {
	s := &f.settings
	s.byFlag, s.used = make(map[string]setting), make(map[string]string)
	flags, file := make(map[string]*kong.Flag), ""
	for _, flag := range ctx.Flags() {
		if flag.Name != "help" && flag.Name != "version" {
			flags[flag.Name] = flag
		}
	}
	env := s.readEnvironment(flags)
	if v, ok := env["config"]; ok {
		file = v.values[0]
	}
	for _, p := range ctx.Path {
		if p.Flag != nil && p.Flag.Name == "config" {
			file, _ = ctx.FlagValue(p.Flag).(string)
		}
	}
	if file != "" {
		delete(flags, "config")
		if err := s.readFile(file, flags); err != nil {
			return err
		}
	}
	maps.Copy(s.byFlag, env)
	ctx.AddResolver(s)
	return nil
}

// readEnvironment returns the settings in RELAYNODE_ variables. An empty one is not set. An unknown one is
// no error: Kubernetes defines RELAYNODE_PORT and others for a service of that name.
func (s *settings) readEnvironment(flags map[string]*kong.Flag) map[string]setting {
	byVariable, found := make(map[string]*kong.Flag), make(map[string]setting)
	for name, flag := range flags {
		byVariable[envPrefix+strings.ToUpper(strings.ReplaceAll(name, "-", "_"))] = flag
	}
	for _, entry := range s.environ {
		variable, value, _ := strings.Cut(entry, "=")
		if value = strings.TrimSpace(value); value == "" || !strings.HasPrefix(variable, envPrefix) {
			continue
		}
		flag := byVariable[variable]
		if flag == nil {
			s.unknown = append(s.unknown, variable)
			continue
		}
		values := []string{value}
		if flag.IsSlice() {
			values = splitList(value)
		}
		s.texts = append(s.texts, value)
		found[flag.Name] = setting{origin: variable, values: values}
	}
	return found
}

func splitList(list string) []string {
	items := strings.Split(list, ",")
	for i := range items {
		items[i] = strings.TrimSpace(items[i])
	}
	return items
}

// Validate implements kong.Resolver. Unknown keys were refused when the file was read.
func (*settings) Validate(*kong.Application) error { return nil }

// Resolve implements kong.Resolver.
func (s *settings) Resolve(_ *kong.Context, _ *kong.Path, flag *kong.Flag) (any, error) {
	v, ok := s.byFlag[flag.Name]
	if !ok {
		return nil, nil
	}
	s.used[flag.Name] = v.origin
	if !flag.IsSlice() {
		return v.values[0], nil
	}
	list := make([]any, 0, len(v.values)) // the form that kong takes for a list
	for _, value := range v.values {
		list = append(list, value)
	}
	return list, nil
}

var flagName = regexp.MustCompile(`--([a-z][a-z0-9-]*)`)

// locate begins each line of an error with where the flags that it names were set, if not on the
// command line.
func (s *settings) locate(err error) error {
	if err == nil || len(s.used) == 0 {
		return err
	}
	lines := strings.Split(err.Error(), "\n")
	for i, line := range lines {
		subject, _, _ := strings.Cut(line, ":") // the rest may recommend other flags
		var origins []string
		for _, m := range flagName.FindAllStringSubmatch(subject, -1) {
			if origin, ok := s.used[m[1]]; ok && !slices.Contains(origins, origin) {
				origins = append(origins, origin)
			}
		}
		if origins != nil {
			lines[i] = fmt.Sprintf("%s: %s", strings.Join(origins, ", "), line)
		}
	}
	return errors.New(strings.Join(lines, "\n"))
}
