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

// usedCodecs returns the imports of which the package uses a constructor or a function that looks
// like a codec's. A drop-in replacement imports the original only for its types.
func (r *rewriting) usedCodecs() map[string]bool {
	used := make(map[string]bool)
	for _, s := range r.files {
		paths := make(map[string]string) // by name
		for _, i := range s.file.Imports {
			path := strings.Trim(i.Path.Value, "\"`")
			name := strings.TrimPrefix(shortName(path), "go-")
			if i.Name != nil {
				name = i.Name.Name
			}
			paths[name] = path
		}
		for n := range ast.Preorder(s.file) {
			if use, ok := n.(*ast.SelectorExpr); ok && (strings.HasPrefix(use.Sel.Name, "New") || kindByName(use.Sel.Name) != "") {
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
	if r.name == "main" || r.pkg == "encoding/binary" || strings.Contains("/"+r.pkg+"/", "/internal/") && !r.own {
		return
	}
	covered := make(map[string]bool)
	for _, e := range r.found {
		covered[e.kind] = true
	}
	methods := make(map[function]bool)
	r.functions(func(_ *source, f *ast.FuncDecl) { methods[function{recv: receiver(f), name: f.Name.Name}] = true })
	var found []event
	r.functions(func(_ *source, f *ast.FuncDecl) {
		if e := r.candidate(f, methods); e.kind != "" && !covered[e.kind] {
			found = append(found, e)
		}
	})
	if len(found) == 0 {
		return
	}
	delegates, used := make(map[string]bool), r.usedCodecs()
	for _, e := range events {
		delegates[e.kind] = delegates[e.kind] || used[e.pkg]
	}
	has := func(kind string) bool {
		return slices.ContainsFunc(found, func(e event) bool { return e.kind == kind })
	}
	for _, e := range found {
		if e.kind == "decode" && !has("encode") || e.kind == "encode" && !has("decode") {
			continue
		}
		r.note("codec", r.pkg, e.name, strings.TrimSuffix(e.String()+":"+e.data, ":"), map[bool]string{true: "delegates"}[delegates[e.kind]])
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
