package provezero

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"os"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
	"golang.org/x/tools/go/types/typeutil"
)

// A stripper removes all counting from the source of one package by edits of its
// text. Lines stay where they are, because the compiler puts marks for inlined calls
// at line boundaries.
type stripper struct {
	*packages.Package
	counters string            // import path
	src      map[string][]byte // by file
	edits    []edit
	removed  []removal
	errs     []error
}

// An edit replaces the source between two positions by text.
type edit struct {
	from, to token.Pos
	text     string
}

// A removal is a statement or declaration that the edit of this index removes.
type removal struct {
	node ast.Node
	edit int
}

// strip returns the files of pkg that count as they are without counting: without
// calls that count, blocks under counters.Enabled, and variables, parameters, fields
// and arguments of type counters.Site. Fields of type counters.Set stay. Of the
// counters package it returns the files that production alone has, with functions
// that do nothing and return zero values.
//
// counting are the symbols of the functions that count. The error names the places
// where counting cannot be removed, such as a function that returns a Site.
func strip(pkg *packages.Package, counters string) (files map[string][]byte, counting []string, err error) {
	s := &stripper{Package: pkg, counters: counters, src: make(map[string][]byte)}
	for i, path := range pkg.CompiledGoFiles {
		src, err := os.ReadFile(path)
		if err != nil {
			return nil, nil, fmt.Errorf("provezero: read source: %w", err)
		}
		s.src[path] = src
		if pkg.PkgPath == counters {
			s.emptyFunctions(pkg.Syntax[i])
			continue
		}
		ast.Inspect(pkg.Syntax[i], s.visit)
		for _, d := range pkg.Syntax[i].Decls {
			if f, ok := d.(*ast.FuncDecl); ok && s.countsInside(f) {
				counting = append(counting, s.symbol(f))
			}
		}
	}
	if s.keepNamesUsed(); len(s.errs) > 0 {
		return nil, nil, fmt.Errorf("provezero: remove counting from %s: %w", pkg.PkgPath, errors.Join(s.errs...))
	}
	return s.changed(), counting, nil
}

func (s *stripper) countsInside(f *ast.FuncDecl) (found bool) {
	ast.Inspect(f, func(n ast.Node) bool {
		x, ok := n.(ast.Expr)
		found = found || ok && s.counts(x)
		return !found
	})
	return found
}

// symbol returns the name that the linker gives to a function, without type
// parameters.
func (s *stripper) symbol(f *ast.FuncDecl) string {
	// The linker escapes the dots in the last element of a path, as in yaml%2ev4.Decode.
	last := strings.LastIndexByte(s.PkgPath, '/') + 1
	pkg := s.PkgPath[:last] + strings.ReplaceAll(s.PkgPath[last:], ".", "%2e")
	name := f.Name.Name
	if s.Name == "main" {
		pkg = "main"
	}
	if f.Recv != nil {
		of := withoutTypes(types.ExprString(f.Recv.List[0].Type))
		if strings.HasPrefix(of, "*") {
			of = "(" + of + ")"
		}
		name = of + "." + name
	}
	return pkg + "." + name
}

var typeArguments = regexp.MustCompile(`\[[^\[\]]*\]`)

// withoutTypes returns a symbol without its type arguments, which may be nested.
func withoutTypes(symbol string) string {
	for typeArguments.MatchString(symbol) {
		symbol = typeArguments.ReplaceAllString(symbol, "")
	}
	return symbol
}

// emptyFunctions empties the functions in a file with a build constraint on the
// counting build.
func (s *stripper) emptyFunctions(file *ast.File) {
	if !slices.ContainsFunc(file.Comments, func(g *ast.CommentGroup) bool {
		return g.Pos() < file.Package && slices.ContainsFunc(g.List, func(c *ast.Comment) bool {
			return strings.HasPrefix(c.Text, "//go:build ") && strings.Contains(c.Text, tag)
		})
	}) {
		return
	}
	for _, d := range file.Decls {
		f, ok := d.(*ast.FuncDecl)
		if !ok || f.Body == nil {
			continue
		}
		body := "{}"
		if f.Type.Results != nil {
			var zeros []string
			for _, r := range f.Type.Results.List {
				for range max(1, len(r.Names)) {
					zeros = append(zeros, s.zeroOf(r.Type))
				}
			}
			body = "{ return " + strings.Join(zeros, ", ") + " }"
		}
		s.cut(f.Body.Pos(), f.Body.End(), body)
	}
}

// zeroOf spells the zero value of a type as a programmer would. *new(T) would serve for all, but once it is
// inlined it changes the stack layout of the caller, whose code then differs from the production build.
func (s *stripper) zeroOf(typ ast.Expr) string {
	switch t := s.TypesInfo.TypeOf(typ).Underlying().(type) {
	case *types.Struct, *types.Array:
		return types.ExprString(typ) + "{}"
	case *types.Basic:
		switch {
		case t.Info()&types.IsBoolean != 0:
			return "false"
		case t.Info()&types.IsString != 0:
			return `""`
		case t.Info()&types.IsNumeric != 0:
			return "0"
		}
	}
	return "nil"
}

func (s *stripper) visit(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.IfStmt:
		return s.ifStmt(n)
	case *ast.ExprStmt:
		if s.counts(n.X) {
			s.remove(n, "")
			return false
		}
	case *ast.DeferStmt:
		s.refuse(s.counts(n.Call), n, "a deferred count")
	case *ast.GoStmt:
		s.refuse(s.counts(n.Call), n, "a count in a goroutine")
	case *ast.GenDecl:
		if n.Tok == token.VAR && !slices.ContainsFunc(n.Specs, func(spec ast.Spec) bool {
			names := spec.(*ast.ValueSpec).Names
			return countSites(s, names) < len(names)
		}) {
			s.remove(n, "")
			return false
		}
	case *ast.ValueSpec:
		sites := countSites(s, n.Names)
		if sites == len(n.Names) {
			s.remove(n, "")
			return false
		}
		s.refuse(sites > 0, n, "a declaration of a Site among others")
	case *ast.AssignStmt:
		sites := countSites(s, n.Lhs)
		if sites == len(n.Lhs) {
			s.remove(n, "")
			return false
		}
		s.refuse(sites > 0, n, "an assignment of a Site among others")
	case *ast.FuncType:
		cutSites(s, n.Params.List)
		if n.Results != nil {
			for _, r := range n.Results.List {
				s.refuse(s.isSite(r.Type), r, "a result of type counters.Site")
			}
		}
	case *ast.StructType:
		cutSites(s, n.Fields.List)
	case *ast.CallExpr:
		cutSites(s, n.Args)
	case *ast.CompositeLit:
		cutSites(s, n.Elts)
	case *ast.ArrayType, *ast.MapType, *ast.ChanType, *ast.StarExpr:
		t := s.TypesInfo.TypeOf(n.(ast.Expr))
		container, ok := t.(interface{ Elem() types.Type })
		m, isMap := t.(*types.Map)
		s.refuse(ok && s.is(container.Elem(), "Site") || isMap && s.is(m.Key(), "Site"), n, "a container of counters.Site")
	}
	return true
}

func (s *stripper) refuse(when bool, n ast.Node, what string) {
	if when {
		s.errs = append(s.errs, fmt.Errorf("%s: %s cannot be removed", s.Fset.Position(n.Pos()), what))
	}
}

// is reports whether t is the type of this name in the counters package.
func (s *stripper) is(t types.Type, name string) bool {
	return t != nil && types.TypeString(types.Unalias(t), nil) == s.counters+"."+name
}

// isSite reports whether n is of type Site: a type, an expression, the value of a
// key, or a field or parameter.
func (s *stripper) isSite(n ast.Node) bool {
	switch x := n.(type) {
	case *ast.Field:
		n = x.Type
	case *ast.KeyValueExpr:
		n = x.Value
	}
	return s.is(s.TypesInfo.TypeOf(n.(ast.Expr)), "Site")
}

func countSites[N ast.Node](s *stripper, list []N) (n int) {
	for _, x := range list {
		if s.isSite(x) {
			n++
		}
	}
	return n
}

// cutSites removes the Sites from a list, each with the comma behind it.
func cutSites[N ast.Node](s *stripper, list []N) {
	for i, n := range list {
		if !s.isSite(n) {
			continue
		}
		to := n.End()
		if file := s.Fset.File(to); i+1 < len(list) {
			to = list[i+1].Pos()
		} else if src := s.src[file.Name()]; src[file.Offset(to)] == ',' {
			to++
		}
		s.cut(n.Pos(), to, "")
	}
}

// counts reports whether x is a call that counts: of a method of counters.Set, or a
// function of counters that takes a Set first, and returns nothing.
func (s *stripper) counts(x ast.Expr) bool {
	call, ok := x.(*ast.CallExpr)
	if !ok {
		return false
	}
	fn := typeutil.StaticCallee(s.TypesInfo, call)
	if fn == nil || fn.Pkg() == nil || fn.Pkg().Path() != s.counters {
		return false
	}
	sig := fn.Signature()
	first := sig.Recv()
	if first == nil && sig.Params().Len() > 0 {
		first = sig.Params().At(0)
	}
	return first != nil && s.is(first.Type(), "Set") && sig.Results().Len() == 0
}

// ifStmt replaces an if that counters.Enabled decides by the branch that production
// takes.
func (s *stripper) ifStmt(n *ast.IfStmt) bool {
	outcome, mentions := s.decide(n.Cond)
	switch {
	case !mentions:
		return true
	case outcome == "" || n.Init != nil:
		s.refuse(true, n, "a condition on counters.Enabled and on more")
	case outcome == "true" && n.Else != nil:
		s.refuse(true, n, "an else of !counters.Enabled")
	case outcome == "true":
		s.cut(n.Pos(), n.Body.Pos(), "")
		ast.Inspect(n.Body, s.visit)
	case n.Else == nil:
		s.remove(n, "{}")
	default:
		s.cut(n.Pos(), n.Else.Pos(), "")
		ast.Inspect(n.Else, s.visit)
	}
	return false
}

// decide returns what a condition is where counters.Enabled is false, "" if that
// does not decide it, and whether it mentions counters.Enabled.
func (s *stripper) decide(x ast.Expr) (outcome string, mentions bool) {
	switch x := ast.Unparen(x).(type) {
	case *ast.SelectorExpr:
		if o := s.TypesInfo.Uses[x.Sel]; o != nil && o.Pkg() != nil && o.Pkg().Path() == s.counters && o.Name() == "Enabled" {
			return "false", true
		}
	case *ast.UnaryExpr:
		outcome, mentions = s.decide(x.X)
		if x.Op == token.NOT {
			return map[string]string{"true": "false", "false": "true"}[outcome], mentions
		}
		return "", mentions
	case *ast.BinaryExpr:
		left, inLeft := s.decide(x.X)
		right, inRight := s.decide(x.Y)
		if decisive := map[token.Token]string{token.LAND: "false", token.LOR: "true"}[x.Op]; left == decisive || right == decisive {
			outcome = decisive
		}
		return outcome, inLeft || inRight
	}
	return "", false
}

func (s *stripper) cut(from, to token.Pos, text string) {
	s.edits = append(s.edits, edit{from, to, text})
}

// remove removes a statement or declaration.
func (s *stripper) remove(n ast.Node, text string) {
	s.removed = append(s.removed, removal{n, len(s.edits)})
	s.cut(n.Pos(), n.End(), text)
}

// keepNamesUsed keeps the compiler from refusing names that were used in removed
// source alone: it puts "_ = v" in the place of the last use of a local variable, and
// turns imports into blank ones.
func (s *stripper) keepNamesUsed() {
	isCut := func(p token.Pos) bool {
		return slices.ContainsFunc(s.edits, func(e edit) bool { return e.from <= p && p < e.to })
	}
	used := make(map[types.Object]bool)
	for id, object := range s.TypesInfo.Uses {
		used[object] = used[object] || !isCut(id.Pos())
	}
	for _, r := range s.removed {
		var uses []string
		ast.Inspect(r.node, func(n ast.Node) bool {
			id, _ := n.(*ast.Ident)
			if v, ok := s.TypesInfo.Uses[id].(*types.Var); ok && v.Kind() == types.LocalVar && !used[v] && !isCut(v.Pos()) {
				used[v] = true
				uses = append(uses, "_ = "+v.Name())
			}
			return true
		})
		if len(uses) > 0 {
			s.edits[r.edit].text = "{" + strings.Join(uses, "; ") + "}"
		}
	}
	for _, file := range s.Syntax {
		for _, spec := range file.Imports {
			if name := s.TypesInfo.PkgNameOf(spec); name != nil && !used[name] && name.Name() != "." && name.Name() != "_" {
				s.cut(spec.Pos(), spec.Path.Pos(), "_ ")
			}
		}
	}
}

// changed returns the edited files. Edits that overlap become one.
func (s *stripper) changed() map[string][]byte {
	slices.SortStableFunc(s.edits, func(a, b edit) int { return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(b.to, a.to)) })
	files := make(map[string][]byte)
	at := make(map[string]int) // how much of each file is done
	for _, e := range s.edits {
		file := s.Fset.File(e.from)
		name, from, to := file.Name(), file.Offset(e.from), file.Offset(e.to)
		if to <= at[name] {
			continue
		}
		from = max(from, at[name])
		src := s.src[name]
		files[name] = slices.Concat(files[name], src[at[name]:from], []byte(e.text), bytes.Repeat([]byte("\n"), bytes.Count(src[from:to], []byte("\n"))))
		at[name] = to
	}
	for name := range files {
		files[name] = append(files[name], s.src[name][at[name]:]...)
	}
	return files
}
