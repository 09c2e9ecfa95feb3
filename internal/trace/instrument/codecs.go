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

func (r *rewriting) imports() (paths []string) {
	for _, s := range r.files {
		for _, i := range s.Syntax.Imports {
			paths = append(paths, strings.Trim(i.Path.Value, "\"`"))
		}
	}
	return paths
}

// noteImports notes what an own package imports, and the names like a codec's that it calls.
func (r *rewriting) noteImports() {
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

// usedCodecs returns the imports of which the package uses a constructor or a function that looks
// like a codec's. A drop-in replacement imports the original only for its types.
func (r *rewriting) usedCodecs() map[string]bool {
	used := make(map[string]bool)
	for _, s := range r.files {
		paths := make(map[string]string) // by name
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

// noteCodecs notes the --event lines that would cover a package which looks like a codec. A
// package that uses a codec function of a covered one may delegate to it, which the note says.
func (r *rewriting) noteCodecs(events []event) {
	isForeignInternal := !r.own && strings.Contains("/"+r.pkg+"/", "/internal/")
	if r.name == "main" || r.pkg == "encoding/binary" || isForeignInternal {
		return
	}
	covered := make(map[kinds.Kind]bool)
	for _, e := range r.found {
		covered[e.kind] = covered[e.kind] || !e.isShape // a function need not call the methods of its package
	}
	var found []event
	r.functions(func(_ *source, f *ast.FuncDecl) {
		if e := r.candidate(f); e.kind.IsKnown() && !covered[e.kind] {
			found = append(found, e)
		}
	})
	if len(found) == 0 {
		return
	}
	delegates, used := make(map[kinds.Kind]bool), r.usedCodecs()
	for _, e := range events {
		delegates[e.kind] = delegates[e.kind] || used[e.pkg]
	}
	has := func(kind kinds.Kind) bool {
		return slices.ContainsFunc(found, func(e event) bool { return e.kind == kind })
	}
	goesBothWays := has(kinds.Decode) && has(kinds.Encode)
	for _, e := range found {
		if e.isCodec() && !goesBothWays {
			continue
		}
		r.note("codec", r.pkg, e.name, strings.TrimSuffix(e.String()+":"+e.bytes.code, ":"), map[bool]string{true: "delegates"}[delegates[e.kind]])
	}
}

// candidate returns the event that f may be, with no kind if it looks like none.
func (r *rewriting) candidate(f *ast.FuncDecl) event {
	e := event{function: function{r.pkg, receiver(f), f.Name.Name}, kind: kindByName(f.Name.Name)}
	if _, bytes := codecShape(f); bytes.form != formDefault {
		return event{}
	}
	compressor := compressorPath.MatchString(r.pkg)
	switch {
	case e.recv != "" && (!ast.IsExported(e.recv) || e.kind == kinds.Hash): // a method Sum appends to its argument
		return event{}
	case compressor && (e.kind == kinds.Encode || e.name == "Write" && e.recv == "Writer"):
		e.kind = kinds.Compress
	case compressor && (e.kind == kinds.Decode || e.name == "Read" && e.recv == "Reader"):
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
