package instrument

import (
	"go/ast"
	"regexp"
	"slices"
	"strings"

	kinds "github.com/msgpath/msgpath/internal/evidence/event"
)

// codecNames are names of functions that look like a codec's, by kind.
var codecNames = []struct {
	kind kinds.Kind
	name *regexp.Regexp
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
		if c.name.MatchString(name) {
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

// noteImports notes what one of the user's packages imports, and the codec-like names that it selects, as in x.Decode.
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

// usedCodecs returns the imports of which the package uses a constructor or a function that looks like a
// codec's. An import alone says little: a drop-in replacement imports the original only for its types.
func (r *rewriter) usedCodecs() map[string]bool {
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

// noteCodecs notes the --event lines that would count the functions of a package that looks like a codec. If the
// package uses a codec function of a package that events already count, the note says that it may delegate.
func (r *rewriter) noteCodecs(events []event) {
	isForeignInternal := !r.isOwn && strings.Contains("/"+r.pkg+"/", "/internal/")
	if r.pkgName == "main" || r.pkg == "encoding/binary" || isForeignInternal {
		return
	}
	covered := make(map[kinds.Kind]bool)
	for _, e := range r.matched {
		covered[e.kind] = covered[e.kind] || !e.isShape // a function may bypass the methods that are counted by shape
	}
	var guesses []event
	r.forEachFunc(func(_ *source, f *ast.FuncDecl) {
		if e := r.guessEvent(f); e.kind.IsKnown() && !covered[e.kind] {
			guesses = append(guesses, e)
		}
	})
	if len(guesses) == 0 {
		return
	}
	delegates := make(map[kinds.Kind]bool)
	used := r.usedCodecs()
	for _, e := range events {
		delegates[e.kind] = delegates[e.kind] || used[e.pkg]
	}
	has := func(kind kinds.Kind) bool {
		return slices.ContainsFunc(guesses, func(e event) bool { return e.kind == kind })
	}
	decodesAndEncodes := has(kinds.Decode) && has(kinds.Encode)
	for _, e := range guesses {
		if e.isCodec() && !decodesAndEncodes {
			continue
		}
		r.note("codec", r.pkg, e.name, strings.TrimSuffix(e.String()+":"+e.bytes.code, ":"), map[bool]string{true: "delegates"}[delegates[e.kind]])
	}
}

// guessEvent returns the event that f looks like. Its kind is unknown if f looks like none, or is counted by its shape.
func (r *rewriter) guessEvent(f *ast.FuncDecl) event {
	e := event{function: function{r.pkg, receiverType(f), f.Name.Name}, kind: kindByName(f.Name.Name)}
	if _, bytes := codecShape(f); bytes.form != formDefault {
		return event{}
	}
	isCompressor := compressorPath.MatchString(r.pkg)
	switch {
	case e.recv != "" && (!ast.IsExported(e.recv) || e.kind == kinds.Hash): // Sum's argument is not its input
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
