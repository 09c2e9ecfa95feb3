package main

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/alecthomas/kong"
	"github.com/pelletier/go-toml/v2/unstable"

	"github.com/msgpath/msgpath/internal/textfile"
)

const maxConfig = 1 << 20 // bytes

// readFile reads a config file: TOML, as nwaku's is, with the flags' names as keys. It uses the parser
// directly, since toml.Unmarshal does not tell the line of a key.
//
//msgpath:uncounted settings, not messages
func (s *settings) readFile(name string, flags map[string]*kong.Flag) error {
	text, err := textfile.Read(name)
	if err != nil {
		return wrong("--config", err)
	}
	if name = textfile.Name(name); len(text) > maxConfig {
		return fmt.Errorf("--config: %s: over %d bytes: not a config file", name, maxConfig)
	}
	if text, err = textfile.Decode(text); err != nil {
		return fmt.Errorf("--config: %s: %w", name, err)
	}
	if len(bytes.TrimSpace(text)) == 0 { // as a failed template leaves it; the defaults would join another network
		return fmt.Errorf("--config: %s is empty: write settings or a comment into it, or leave out --config", name)
	}
	const maxErrors = 20
	var errs []error
	var p unstable.Parser
	origin := func(r unstable.Range) string { return fmt.Sprintf("%s:%d", name, p.Shape(r).Start.Line) }
	for p.Reset(text); len(errs) < maxErrors && p.NextExpression(); {
		key := p.Expression().Key()
		key.Next()
		at := origin(key.Node().Raw)
		if p.Expression().Kind != unstable.KeyValue || !key.IsLast() {
			errs = append(errs, fmt.Errorf("%s: a table or dotted key: want only lines such as log-level = \"info\"", at))
		} else if err := s.add(string(key.Node().Data), p.Expression().Value(), at, flags); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", at, err))
		}
	}
	if syntax, ok := errors.AsType[*unstable.ParserError](p.Error()); ok { // its line is not shown: it may hold a password
		errs = append(errs, fmt.Errorf("%s: %s: want TOML, with text, times and sizes in quotes, such as retain-age = \"48h\"",
			origin(p.Range(syntax.Highlight)), syntax.Message))
	} else if p.Error() != nil {
		errs = append(errs, fmt.Errorf("%s: %w", name, p.Error()))
	}
	return errors.Join(errs...)
}

// add takes one key of the file.
//
//msgpath:uncounted settings, not messages
func (s *settings) add(key string, value *unstable.Node, origin string, flags map[string]*kong.Flag) error {
	s.texts = append(s.texts, key)
	flag := flags[key]
	if flag == nil {
		if meant := strings.ToLower(strings.ReplaceAll(strings.TrimLeft(key, "-"), "_", "-")); flags[meant] != nil {
			return fmt.Errorf("unknown key %q: did you mean %q?", key, meant)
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
	v := setting{origin: origin}
	for _, item := range items {
		text := string(item.Data)
		switch item.Kind {
		case unstable.Integer:
			text = strings.ReplaceAll(text, "_", "")
		case unstable.String, unstable.Bool, unstable.Float:
		default:
			return fmt.Errorf("%s: want text in quotes, a number, true or false; only repeatable flags take a list of them", key)
		}
		s.texts = append(s.texts, text)
		if flag.IsSlice() && flag.Tag.Sep == ',' {
			v.values = append(v.values, splitList(text)...)
		} else {
			v.values = append(v.values, text)
		}
	}
	s.byFlag[key] = v
	return nil
}
