package instrument

import (
	"go/ast"
	"regexp"
	"slices"
	"strings"
)

// codecNames are names of functions that look like a codec's, by kind.
var codecNames = []struct {
	kind string
	name *regexp.Regexp
}{
	{"decode", regexp.MustCompile(`^(Unmarshal|Decode|Deserialize)(String|Bytes|Strict|All)?$`)},
	{"encode", regexp.MustCompile(`^(Marshal|Encode|Serialize)(ToString|ToBytes|All)?$`)},
	{"hash", regexp.MustCompile(`^(Sum|Checksum|Hash)\d*$`)},
	{"decompress", regexp.MustCompile(`^(Decompress|Uncompress)\w*$`)},
	{"compress", regexp.MustCompile(`^Compress\w*$`)},
}

var compressorPath = regexp.MustCompile(`compress|brotli|snappy|zstd|zip|lz[4om]|/xz`)

// kindByName returns the kind of event that a function's name suggests, "" for none.
func kindByName(name string) string {
	for _, c := range codecNames {
		if c.name.MatchString(name) {
			return c.kind
		}
	}
	return ""
}

func (r *rewriting) imports() (paths []string) {
	for _, s := range r.files {
		for _, i := range s.file.Imports {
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
		ast.Inspect(s.file, func(n ast.Node) bool {
			if name, ok := n.(*ast.SelectorExpr); ok && kindByName(name.Sel.Name) != "" {
				r.note("calls", name.Sel.Name)
			}
			return true
		})
	}
}

// noteCodecs notes the --event lines that would cover a package which looks like a codec. A
// package that imports a covered one of the same kind is taken to delegate to it.
func (r *rewriting) noteCodecs(events []event) {
	if r.name == "main" || r.pkg == "encoding/binary" || strings.Contains("/"+r.pkg+"/", "/internal/") && !r.own {
		return
	}
	covered, imports := make(map[string]bool), r.imports()
	for _, e := range events {
		covered[e.kind] = covered[e.kind] || slices.Contains(r.found, e) || slices.ContainsFunc(imports, func(path string) bool { return e.pkg != "*" && e.mayBeIn(path, "") })
	}
	methods := make(map[function]bool)
	r.functions(func(_ *source, f *ast.FuncDecl) { methods[function{recv: receiver(f), name: f.Name.Name}] = true })
	var found []event
	r.functions(func(_ *source, f *ast.FuncDecl) {
		if e := r.candidate(f, methods); e.kind != "" && !covered[e.kind] {
			found = append(found, e)
		}
	})
	has := func(kind string) bool {
		return slices.ContainsFunc(found, func(e event) bool { return e.kind == kind })
	}
	for _, e := range found {
		if e.kind == "decode" && !has("encode") || e.kind == "encode" && !has("decode") {
			continue
		}
		r.note("codec", r.pkg, e.name, strings.TrimSuffix(e.String()+":"+e.data, ":"))
	}
}

// candidate returns the event that f may be, with no kind if it looks like none.
func (r *rewriting) candidate(f *ast.FuncDecl, methods map[function]bool) event {
	e := event{function: function{r.pkg, receiver(f), f.Name.Name}, kind: kindByName(f.Name.Name)}
	compressor := compressorPath.MatchString(r.pkg)
	switch {
	case e.name == "Write" && methods[function{recv: e.recv, name: "Sum"}] && methods[function{recv: e.recv, name: "BlockSize"}]:
		e.kind = "hash"
	case e.recv != "" && (!ast.IsExported(e.recv) || e.kind == "hash"): // a method Sum appends to its argument
		return event{}
	case compressor && (e.kind == "encode" || e.name == "Write" && e.recv == "Writer"):
		e.kind = "compress"
	case compressor && (e.kind == "decode" || e.name == "Read" && e.recv == "Reader"):
		e.kind = "decompress"
	}
	if names := namesIn(f.Type.Params, isBytes); len(names) > 1 && slices.Contains(names, "src") {
		e.data = "src"
	}
	if e.bytesOf(f) == "" || f.Body == nil && f.Recv != nil {
		return event{}
	}
	return e
}
