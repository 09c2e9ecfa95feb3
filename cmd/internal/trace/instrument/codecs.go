package instrument

import (
	"go/ast"
	"regexp"
	"slices"
	"strings"

	kinds "github.com/msgpath/msgpath/internal/judge/event"
)

// codecNames maps patterns of function names to the kind of work that such a name suggests.
var codecNames = []struct {
	kind    kinds.Kind
	pattern *regexp.Regexp
}{
	{kinds.Decode, regexp.MustCompile(`^(Unmarshal|Decode|Deserialize)(String|Bytes|Strict|All)?$`)},
	{kinds.Encode, regexp.MustCompile(`^(Marshal|Encode|Serialize)(ToString|ToBytes|All)?$`)},
	{kinds.Hash, regexp.MustCompile(`^(Sum|Checksum|Hash)\d*$`)},
	{kinds.Decompress, regexp.MustCompile(`^(Decompress|Uncompress)\w*$`)},
	{kinds.Compress, regexp.MustCompile(`^Compress\w*$`)},
}

var compressorPath = regexp.MustCompile(`compress|brotli|snappy|zstd|zip|lz[4om]|/xz`)

// kindByName returns the kind of event that a function's name suggests, if any.
func kindByName(name string) kinds.Kind {
	for _, c := range codecNames {
		if c.pattern.MatchString(name) {
			return c.kind
		}
	}
	return kinds.Unknown
}

func (r *rewriter) imports() (paths []string) {
	for _, s := range r.files {
		for _, i := range s.Syntax.Imports {
			paths = append(paths, strings.Trim(i.Path.Value, "\"`"))
		}
	}
	return paths
}

// noteImports records, for the trace, the imports of one of the user's packages, and each codec-like name that it
// uses after a dot, such as Decode in x.Decode.
func (r *rewriter) noteImports() {
	for _, path := range r.imports() {
		r.note("imports", path)
	}
	for _, s := range r.files {
		ast.Inspect(s.Syntax, func(n ast.Node) bool {
			if name, ok := n.(*ast.SelectorExpr); ok && kindByName(name.Sel.Name).IsKnown() {
				r.note("calls", name.Sel.Name)
			}
			return true
		})
	}
}

// importsUsedAsCodecs returns the paths of the imports from which the package uses a constructor or a function with
// a codec-like name. Importing a codec is not enough: a drop-in replacement imports the original only for its types.
func (r *rewriter) importsUsedAsCodecs() map[string]bool {
	used := make(map[string]bool)
	for _, s := range r.files {
		paths := make(map[string]string) // by the name under which the file imports them
		for _, i := range s.Syntax.Imports {
			path := strings.Trim(i.Path.Value, "\"`")
			name := strings.TrimPrefix(shortName(path), "go-")
			if i.Name != nil {
				name = i.Name.Name
			}
			paths[name] = path
		}
		for n := range ast.Preorder(s.Syntax) {
			if use, ok := n.(*ast.SelectorExpr); ok && (strings.HasPrefix(use.Sel.Name, "New") || kindByName(use.Sel.Name).IsKnown()) {
				if pkg, ok := use.X.(*ast.Ident); ok {
					used[paths[pkg.Name]] = true
				}
			}
		}
	}
	return used
}

// noteUncountedCodecs finds functions that look like a codec's and are not counted. For each, it records in the
// trace the --event value that would count it. The record is marked "delegates" if the package uses another package
// that has an event of the same kind in events, because the work may already be counted there.
func (r *rewriter) noteUncountedCodecs(events []event) {
	isForeignInternal := !r.isOwn && strings.Contains("/"+r.pkg+"/", "/internal/")
	if r.pkgName == "main" || r.pkg == "encoding/binary" || isForeignInternal {
		return
	}
	isCounted := make(map[kinds.Kind]bool)
	for _, e := range r.matched {
		// Methods that are counted only for their name and signature are not enough: a function may bypass them.
		isCounted[e.kind] = isCounted[e.kind] || !e.isByShape
	}
	var guesses []event
	r.forEachFunc(func(_ *source, f *ast.FuncDecl) {
		if e := r.guessEvent(f); e.kind.IsKnown() && !isCounted[e.kind] {
			guesses = append(guesses, e)
		}
	})
	if len(guesses) == 0 {
		return
	}
	mayDelegate := make(map[kinds.Kind]bool)
	used := r.importsUsedAsCodecs()
	for _, e := range events {
		mayDelegate[e.kind] = mayDelegate[e.kind] || used[e.pkg]
	}
	hasGuess := func(kind kinds.Kind) bool {
		return slices.ContainsFunc(guesses, func(e event) bool { return e.kind == kind })
	}
	decodesAndEncodes := hasGuess(kinds.Decode) && hasGuess(kinds.Encode)
	for _, e := range guesses {
		if e.isCodec() && !decodesAndEncodes {
			continue
		}
		r.note("codec", r.pkg, e.name, strings.TrimSuffix(e.String()+":"+e.bytes.code, ":"), map[bool]string{true: "delegates"}[mayDelegate[e.kind]])
	}
}

// guessEvent returns the event that would count f. The event's kind is unknown if f does not look like a codec's
// function, or if f is already counted for its name and signature (see codecShape).
func (r *rewriter) guessEvent(f *ast.FuncDecl) event {
	e := event{function: function{r.pkg, receiverType(f), f.Name.Name}, kind: kindByName(f.Name.Name)}
	if _, bytes := codecShape(f); bytes.form != formDefault {
		return event{}
	}
	isCompressor := compressorPath.MatchString(r.pkg)
	switch {
	case e.recv != "" && (!ast.IsExported(e.recv) || e.kind == kinds.Hash): // h.Sum(b) appends to b and does not hash it
		return event{}
	case isCompressor && (e.kind == kinds.Encode || e.name == "Write" && e.recv == "Writer"):
		e.kind = kinds.Compress
	case isCompressor && (e.kind == kinds.Decode || e.name == "Read" && e.recv == "Reader"):
		e.kind = kinds.Decompress
	}
	if names := namesIn(f.Type.Params, isBytes); len(names) > 1 && slices.Contains(names, "src") {
		e.bytes = parseExpression("src")
	}
	if _, known := e.bytesOf(f); !known || f.Body == nil && f.Recv != nil {
		return event{}
	}
	return e
}
