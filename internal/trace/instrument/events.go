package instrument

import (
	_ "embed" // the list of events
	"errors"
	"fmt"
	"go/ast"
	"path"
	"regexp"
	"slices"
	"strings"

	kinds "github.com/msgpath/msgpath/internal/evidence/event"
)

// Events lists what is counted, and explains how to add to it.
//
//go:embed events.txt
var Events string

// formatEnds is the comment in Events behind the last event that a format of traces had.
var formatEnds = regexp.MustCompile(`^# Traces of format \d+ lack the rest`)

// listable are the kinds of events that a list may name.
var listable = []kinds.Kind{
	kinds.Decode, kinds.Encode, kinds.Hash, kinds.Copy, kinds.Sign, kinds.Verify, kinds.Compress, kinds.Decompress, kinds.Read, kinds.Write,
}

// meter stands in place of the kind in a line that adds to $metered and is no event itself.
const meter = "meter"

// function names functions or methods.
type function struct {
	pkg  string // import path, "*" for any
	recv string // type of a method without its star, "*" for any, "" for a function
	name string
}

// event names functions that do one kind of work on bytes.
type event struct {
	function
	kind     kinds.Kind // unknown for a meter
	isMeter  bool
	bytes    expression
	optional bool // only some versions of the package have it
	user     bool // from --event
	isShape  bool // from [rewriting.shapeEvent]
	since    int  // the first format of traces that had it
}

var eventForm = regexp.MustCompile(`^(\??)(\w+)=(\*|[^\s:()=]+)\.(?:\((\*?\w*|\*)\)\.)?(\w+)(?::(.+))?$`)

// parseEvent reads "decode=example.org/x.(*Block).UnmarshalSSZ".
func parseEvent(text string) (event, error) {
	m := eventForm.FindStringSubmatch(text)
	if m == nil {
		return event{}, fmt.Errorf("event %q: want EVENT=PACKAGE.FUNCTION or EVENT=PACKAGE.(*TYPE).METHOD, as decode=example.org/x.(*Block).UnmarshalSSZ", text)
	}
	e := event{
		function: function{m[3], strings.TrimPrefix(m[4], "*"), m[5]},
		kind:     kinds.Of(m[2]),
		isMeter:  m[2] == meter,
		bytes:    parseExpression(m[6]),
		optional: m[1] != "",
	}
	if m[4] == "*" {
		e.recv = "*"
	}
	switch {
	case e.isMeter && e.bytes.form != formNumber:
		return event{}, fmt.Errorf("event %q: a meter needs a number of bytes, as :#len(b)", text)
	case !e.isMeter && !slices.Contains(listable, e.kind):
		var names []string
		for _, kind := range listable {
			names = append(names, kind.String())
		}
		return event{}, fmt.Errorf("event %q: want one of %s before the =", text, strings.Join(names, ", "))
	}
	return e, nil
}

// parseEvents reads a user's additions, which come first, and the built-in list.
func parseEvents(added []string) (all []event, err error) {
	var errs []error
	since := 1
	for i, text := range slices.Concat(added, strings.Split(Events, "\n")) {
		user := i < len(added)
		if !user && (text == "" || strings.HasPrefix(text, "#")) {
			if formatEnds.MatchString(text) {
				since++
			}
			continue
		}
		e, err := parseEvent(text)
		e.user, e.since = user, since
		all, errs = append(all, e), append(errs, err)
	}
	return all, errors.Join(errs...)
}

// isRequired reports whether the user expects one particular function.
func (e event) isRequired() bool { return e.user && !e.optional && e.pkg != "*" }

// in returns e with the path of the package that it matched, which tells the main packages of
// two programs apart.
func (e event) in(pkg string) event {
	if pkg != "command-line-arguments" { // of go run FILE
		e.pkg = pkg
	}
	return e
}

// inPieces reports whether the method is fed a piece at a time.
func (e event) inPieces() bool {
	return e.recv != "" && e.bytes.form == formDefault && (e.name == "Write" || e.name == "Read") && !e.isCodec()
}

// isSinceFour reports whether traces of format 3 lacked the event.
func (e event) isSinceFour() bool { return e.since >= shapesSince }

func (e event) isCodec() bool { return e.kind == kinds.Decode || e.kind == kinds.Encode }

// isUpdate reports whether f advances a running checksum, which is its first parameter and its result.
func (e event) isUpdate(f *ast.FuncDecl) bool {
	if e.kind != kinds.Hash || e.name != "Update" || e.bytes.form != formDefault || f.Body == nil || firstParameter(f) == "" || f.Type.Results.NumFields() != 1 {
		return false
	}
	return slices.ContainsFunc([]string{"uint32", "uint64"}, func(name string) bool {
		return isIdent(f.Type.Params.List[0].Type, name) && isIdent(f.Type.Results.List[0].Type, name)
	})
}

var untelling = regexp.MustCompile(`^(v\d+|go)$`)

// shortName returns the last telling element of a package's path: sha256, proto, json.
func shortName(pkg string) string {
	if pkg == "command-line-arguments" { // of go run FILE
		return "main"
	}
	if base := path.Base(pkg); !untelling.MatchString(base) {
		return base
	}
	return path.Base(path.Dir(pkg))
}

// Go keeps frozen copies of its cryptography, with the version in the path.
var fipsSnapshot = regexp.MustCompile(`^crypto/internal/fips140/v[^/]+/`)

// mayBeIn reports whether e is for a package with this path and name.
func (e event) mayBeIn(pkg, name string) bool {
	return e.pkg == "*" || e.pkg == "main" && name == "main" || e.pkg == fipsSnapshot.ReplaceAllString(pkg, "crypto/internal/fips140/")
}

// matches reports whether f is the function of e. A function of any package must end with
// an error, and decode bytes or encode to them, as generated ones do.
func (e event) matches(f *ast.FuncDecl) bool {
	if e.name != f.Name.Name || e.recv != receiver(f) && (e.recv != "*" || f.Recv == nil) {
		return false
	}
	if e.pkg != "*" {
		return true
	}
	if f.Body == nil || !returnsError(f) {
		return false
	}
	lacksGogo := e.bytes.wantsGogo && bytesIn(f) != "dAtA"
	lacksResult := e.bytes.wantsAppender && !returnsBytes(f)
	switch {
	case e.bytes.wantsGogo && !e.user:
		return !lacksGogo && isIdent(f.Type.Results.List[0].Type, "int")
	case e.bytes.form != formDefault && !lacksGogo && !lacksResult:
		return true
	case e.kind == kinds.Encode:
		return returnsBytes(f)
	}
	return e.kind == kinds.Decode && f.Type.Params.NumFields() == 1 && bytesIn(f) != ""
}

// String returns e as it stands in the list, without its expression.
func (e event) String() string {
	kind := e.kind.String()
	if e.isMeter {
		kind = meter
	}
	if e.recv != "" {
		return kind + "=" + e.pkg + ".(" + e.recv + ")." + e.name
	}
	return kind + "=" + e.pkg + "." + e.name
}
