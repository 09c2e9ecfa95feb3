package main

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/alecthomas/kong"
	"github.com/pelletier/go-toml/v2/unstable"

	"github.com/msgpath/msgpath/internal/text/textfile"
)

const maxConfigBytes = 1 << 20

// readFile reads a config file into s. The file is TOML, like nwaku's, and its keys are the names of flags.
// readFile uses go-toml's low-level parser, since toml.Unmarshal does not report the line of a key.
//
//msgpath:uncounted settings, not messages
func (s *settings) readFile(name string, flags map[string]*kong.Flag) error {
	text, err := textfile.Read(name)
	if err != nil {
		return flagError("--config", err)
	}
	name = textfile.Name(name)
	if len(text) > maxConfigBytes {
		return fmt.Errorf("--config: %s: over %d bytes: not a config file", name, maxConfigBytes)
	}
	if text, err = textfile.Decode(text); err != nil {
		return fmt.Errorf("--config: %s: %w", name, err)
	}
	// A tool that generates the file from a template can fail and leave it empty. The node would then run with
	// the defaults and join the wrong network.
	if len(bytes.TrimSpace(text)) == 0 {
		return fmt.Errorf("--config: %s is empty: write settings or a comment into it, or leave out --config", name)
	}
	const maxErrors = 20
	var errs []error
	var p unstable.Parser
	originOf := func(r unstable.Range) string { return fmt.Sprintf("%s:%d", name, p.Shape(r).Start.Line) }
	p.Reset(text)
	for len(errs) < maxErrors && p.NextExpression() {
		key := p.Expression().Key()
		key.Next()
		origin := originOf(key.Node().Raw)
		if p.Expression().Kind != unstable.KeyValue || !key.IsLast() {
			errs = append(errs, fmt.Errorf("%s: a table or dotted key: want only lines such as log-level = \"info\"",
				origin))
		} else if err := s.addFileSetting(string(key.Node().Data), p.Expression().Value(), origin, flags); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", origin, err))
		}
	}
	// The error does not quote the offending line, which may hold a password.
	if syntaxErr, ok := errors.AsType[*unstable.ParserError](p.Error()); ok {
		errs = append(errs, fmt.Errorf("%s: %s: want TOML, with text, times and sizes in quotes, such as retain-age = \"48h\"",
			originOf(p.Range(syntaxErr.Highlight)), syntaxErr.Message))
	} else if p.Error() != nil {
		errs = append(errs, fmt.Errorf("%s: %w", name, p.Error()))
	}
	return errors.Join(errs...)
}

// addFileSetting checks one key and value of the config file, and adds them to s. origin is their "file:line".
//
//msgpath:uncounted settings, not messages
func (s *settings) addFileSetting(key string, value *unstable.Node, origin string, flags map[string]*kong.Flag) error {
	s.textsToRedact = append(s.textsToRedact, key)
	flag := flags[key]
	if flag == nil {
		suggestion := strings.ToLower(strings.ReplaceAll(strings.TrimLeft(key, "-"), "_", "-"))
		if flags[suggestion] != nil {
			return fmt.Errorf("unknown key %q: did you mean %q?", key, suggestion)
		}
		if advice := nwakuAdvice(key); advice != "" {
			return fmt.Errorf("%.64q is a key of nwaku: %s", key, advice)
		}
		return fmt.Errorf("unknown key %.64q: want the name of a flag", key)
	}
	if first, ok := s.byFlag[key]; ok {
		return fmt.Errorf("%s is already set at %s: several values go in one list, such as [\"a\", \"b\"]", key, first.origin)
	}
	items := []*unstable.Node{value}
	if value.Kind == unstable.Array && flag.IsSlice() {
		items = nil
		for item := value.Child(); item != nil; item = item.Next() {
			items = append(items, item)
		}
	}
	v := setting{source: fromFile, origin: origin}
	for _, item := range items {
		text := string(item.Data)
		switch item.Kind {
		case unstable.Integer:
			text = strings.ReplaceAll(text, "_", "")
		case unstable.String, unstable.Bool, unstable.Float:
		default:
			return fmt.Errorf("%s: want text in quotes, a number, true or false; only repeatable flags take a list of them", key)
		}
		s.textsToRedact = append(s.textsToRedact, text)
		if flag.IsSlice() && flag.Tag.Sep == ',' {
			v.values = append(v.values, splitList(text)...)
		} else {
			v.values = append(v.values, text)
		}
	}
	s.byFlag[key] = v
	return nil
}
