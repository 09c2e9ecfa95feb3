package trace

import (
	_ "embed" // the list of events
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
)

// Events lists what is counted, and explains how to add to it.
//
//go:embed events.txt
var Events string

// kinds are the events that a trace may have.
var kinds = []string{"decode", "encode", "hash", "copy", "sign", "verify", "compress", "decompress"}

// event names functions that do one kind of work on bytes.
type event struct {
	kind string
	pkg  string // import path, "*" for any
	recv string // type of a method without its star, "*" for any, "" for a function
	name string
	data string // expression for the bytes, "" for the first parameter or result of type []byte
}

var eventForm = regexp.MustCompile(`^(\w+)=(\*|[^\s:()=]+)\.(?:\((\*?\w*|\*)\)\.)?(\w+)(?::(.+))?$`)

// parseEvent reads "decode=example.org/x.(*Block).UnmarshalSSZ".
func parseEvent(text string) (event, error) {
	m := eventForm.FindStringSubmatch(text)
	if m == nil {
		return event{}, fmt.Errorf("event %q: want EVENT=PACKAGE.FUNCTION or EVENT=PACKAGE.(*TYPE).METHOD, as decode=example.org/x.(*Block).UnmarshalSSZ", text)
	}
	e := event{kind: m[1], pkg: m[2], recv: strings.TrimPrefix(m[3], "*"), name: m[4], data: m[5]}
	if m[3] == "*" {
		e.recv = "*"
	}
	if !slices.Contains(kinds, e.kind) {
		return event{}, fmt.Errorf("event %q: want one of %s before the =", text, strings.Join(kinds, ", "))
	}
	return e, nil
}

// parseEvents reads the built-in list and a user's additions, which come first.
func parseEvents(added []string) (all []event, err error) {
	var errs []error
	for _, text := range slices.Concat(added, strings.Split(Events, "\n")) {
		if text == "" || strings.HasPrefix(text, "#") {
			continue
		}
		e, err := parseEvent(text)
		all, errs = append(all, e), append(errs, err)
	}
	return all, errors.Join(errs...)
}

// inPieces reports whether the method is fed a piece at a time.
func (e event) inPieces() bool {
	return e.recv != "" && e.data == "" && (e.name == "Write" || e.name == "Read") && e.kind != "decode" && e.kind != "encode"
}

var untelling = regexp.MustCompile(`^(v\d+|go)$`)

// codec returns the last telling element of a package's path: sha256, proto, json.
func codec(pkg string) string {
	if pkg == "command-line-arguments" { // of go run FILE
		return "main"
	}
	if base := path.Base(pkg); !untelling.MatchString(base) {
		return base
	}
	return path.Base(path.Dir(pkg))
}

var fipsSnapshot = regexp.MustCompile(`^crypto/internal/fips140/v[^/]+/`)

// matchPackage reports whether e may be in a package. Go keeps frozen copies of its
// cryptography, with the version in the path.
func (e event) matchPackage(pkg string) bool {
	return e.pkg == "*" || e.pkg == fipsSnapshot.ReplaceAllString(pkg, "crypto/internal/fips140/")
}

// String returns e as it stands in the list.
func (e event) String() string {
	f := e.pkg + "." + e.name
	if e.recv != "" {
		f = e.pkg + ".(" + e.recv + ")." + e.name
	}
	return e.kind + "=" + f
}
