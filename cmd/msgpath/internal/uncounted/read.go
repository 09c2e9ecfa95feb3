package uncounted

import (
	"cmp"
	"go/ast"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

// A summary is what one package does.
type summary struct {
	pkg        *types.Package
	units      []*unit
	exceptions []*Exception
}

// A unit is a declared function with the literals in it, or the initial values
// of a package-level variable.
type unit struct {
	pkg       *types.Package
	fn        *types.Func // nil for variables
	variable  string      // of variables
	at        Place
	sites     []*site
	counts    []count
	reads     bool       // it reads bytes; when packages are joined, also through others
	exception *Exception // for the unit
	whole     *Exception // for its package

	// Filled in when packages are joined.
	callers  []caller
	performs kinds // events that the unit may do, itself or through others
	reported kinds // events with a finding that stands for all merged sites
}

// A site is where a unit does something: an event, or a mention of a function
// that may do one.
type site struct {
	event  Event       // 0: a mention
	callee *types.Func // nil for built-in functions and conversions
	value  bool        // callee is used as a value, not called
	bytes  bool        // callee is handed bytes
	merged bool        // one finding stands for all such sites of the unit
	what   string      // the site's name in a report
	at     Place
	scope  span
	except *Exception // for the line
	judged kinds
}

// A count is a call of package counters.
type count struct {
	event Event
	scope span
}

// A span is the part of a unit that runs together: its source interval.
type span struct{ from, to token.Pos }

// meets reports whether one of the two lies in the other.
func (s span) meets(t span) bool {
	return s.from <= t.from && t.to <= s.to || t.from <= s.from && s.to <= t.to
}

// A reader finds the sites and counts of one unit.
type reader struct {
	*packages.Package
	root     string // directory of the module
	except   map[int]*Exception
	unit     *unit
	whole    span
	payloads map[types.Object]bool // variables that were assigned a payload
}

// summarize reads the functions and variables of a package.
func summarize(pkg *packages.Package, root string) *summary {
	s := &summary{pkg: pkg.Types}
	var whole *Exception
	for _, file := range pkg.Syntax {
		if ast.IsGenerated(file) {
			continue
		}
		r := reader{Package: pkg, root: root}
		all := r.readExceptions(file)
		s.exceptions = append(s.exceptions, all...)
		whole = cmp.Or(whole, r.except[r.place(file.Package).Line])
		read := func(u *unit, decl ast.Node, declared ast.Node) {
			u.pkg, u.at = pkg.Types, r.place(decl.Pos())
			u.exception = cmp.Or(r.except[u.at.Line], r.except[r.place(declared.Pos()).Line])
			r.unit, r.whole, r.payloads = u, span{decl.Pos(), decl.End()}, make(map[types.Object]bool)
			ast.PreorderStack(decl, nil, r.visit)
			u.dropKeptFields()
			s.units = append(s.units, u)
		}
		for _, decl := range file.Decls {
			switch decl := decl.(type) {
			case *ast.FuncDecl:
				if fn, ok := pkg.TypesInfo.Defs[decl.Name].(*types.Func); ok && decl.Body != nil {
					read(&unit{fn: fn}, decl, decl)
				}
			case *ast.GenDecl:
				for _, spec := range decl.Specs {
					if v, ok := spec.(*ast.ValueSpec); ok && len(v.Values) > 0 {
						read(&unit{variable: v.Names[0].Name}, v, decl)
					}
				}
			}
		}
	}
	for _, u := range s.units {
		u.whole = whole
	}
	return s
}

// place returns where pos is, with the file relative to the module.
func (r *reader) place(pos token.Pos) Place {
	p := r.Fset.Position(pos)
	if rel, err := filepath.Rel(r.root, p.Filename); r.root != "" && err == nil && filepath.IsLocal(rel) {
		p.Filename = rel
	}
	return Place{File: filepath.ToSlash(p.Filename), Line: p.Line, Column: p.Column}
}

// dropKeptFields drops the encoding of fields by a function that decodes: it
// keeps unknown fields.
func (u *unit) dropKeptFields() {
	onWire := func(e Event) func(*site) bool {
		return func(s *site) bool { return s.event == e && s.callee != nil && s.callee.Pkg().Path() == wirePackage }
	}
	if slices.ContainsFunc(u.sites, onWire(Decode)) {
		u.sites = slices.DeleteFunc(u.sites, onWire(Encode))
	}
}

func (r *reader) visit(n ast.Node, stack []ast.Node) bool {
	if r.readsBytes(n) && !r.inCount(stack) {
		r.unit.reads = true
	}
	switch n := n.(type) {
	case *ast.Ident:
		if fn, ok := r.TypesInfo.Uses[n].(*types.Func); ok && fn.Pkg() != nil {
			r.mention(n, fn.Origin(), stack)
		}
	case *ast.CallExpr:
		if what := r.copied(n, stack[len(stack)-1]); what != "" {
			r.add(&site{event: Copy, what: what}, n, stack)
		}
	case *ast.AssignStmt:
		for i, from := range n.Rhs {
			r.assign(n.Lhs[i], from)
		}
	case *ast.ValueSpec:
		for i, from := range n.Values {
			r.assign(n.Names[i], from)
		}
	}
	return true
}

// mention notes that id names the function fn: a count, an event, or a function
// that may do one.
func (r *reader) mention(id *ast.Ident, fn *types.Func, stack []ast.Node) {
	if fn.Pkg().Path() == CountersPath {
		if e := countedBy[fn.Name()]; e != 0 && fn.Signature().Recv() == nil {
			r.unit.counts = append(r.unit.counts, count{e, r.scope(stack)})
		}
		return
	}
	var recv types.Type
	if sel, ok := stack[len(stack)-1].(*ast.SelectorExpr); ok && r.TypesInfo.Selections[sel] != nil {
		recv = r.TypesInfo.Selections[sel].Recv()
	}
	call := callOf(id, stack)
	s := &site{event: eventOf(fn, recv), callee: fn, value: call == nil, what: funcName(fn, r.Types)}
	if s.event == 0 && call != nil && slices.Contains(codecPackages, fn.Pkg().Path()) && r.takesMessage(call) {
		s.event = codecNames.event(fn.Name())
	}
	s.bytes = call != nil && r.takesBytes(call) && !r.inCount(stack)
	s.merged = s.event == Hash || fn.Pkg().Path() == wirePackage
	r.add(s, id, stack)
}

// callOf returns the call of the function that id names, nil if it is not called.
func callOf(id *ast.Ident, stack []ast.Node) *ast.CallExpr {
	var x ast.Node = id
	for _, around := range slices.Backward(stack) {
		switch n := around.(type) {
		case *ast.CallExpr:
			if n.Fun == x {
				return n
			}
			return nil
		case *ast.SelectorExpr, *ast.ParenExpr, *ast.IndexExpr, *ast.IndexListExpr:
			x = n
		default:
			return nil
		}
	}
	return nil
}

// add adds a site at n. An exception for it stands at a line on which the
// statement or an expression around n begins.
func (r *reader) add(s *site, n ast.Node, stack []ast.Node) {
	s.at, s.scope = r.place(n.Pos()), r.scope(stack)
	if sel, ok := stack[len(stack)-1].(*ast.SelectorExpr); ok && sel.Sel == n {
		s.at = r.place(sel.Pos())
	}
	s.except = r.except[r.place(n.Pos()).Line]
	for _, around := range slices.Backward(stack) {
		s.except = cmp.Or(s.except, r.except[r.place(around.Pos()).Line])
		if _, ok := around.(ast.Stmt); ok {
			break
		}
	}
	r.unit.sites = append(r.unit.sites, s)
}

// scope returns what runs together with the innermost node of stack: the unit,
// or the innermost literal that is passed on and so may run at another time. A
// literal that is called where it stands or has a local name is not passed on.
func (r *reader) scope(stack []ast.Node) span {
	for i, n := range slices.Backward(stack) {
		lit, ok := n.(*ast.FuncLit)
		if !ok || i == 0 {
			continue
		}
		passedOn := true
		switch around := stack[i-1].(type) {
		case *ast.CallExpr:
			passedOn = around.Fun != lit
		case *ast.ValueSpec:
			passedOn = false
		case *ast.AssignStmt:
			passedOn = slices.ContainsFunc(around.Lhs, func(x ast.Expr) bool { _, local := x.(*ast.Ident); return !local })
		}
		if passedOn {
			return span{lit.Pos(), lit.End()}
		}
	}
	return r.whole
}

// funcName returns "f", "T.m" or "(*T).m", with the package's name unless that
// is from.
func funcName(fn *types.Func, from *types.Package) string {
	qualifier := func(p *types.Package) string {
		if p == from {
			return ""
		}
		return p.Name()
	}
	if recv := fn.Signature().Recv(); recv != nil {
		of := types.TypeString(recv.Type(), qualifier)
		if strings.HasPrefix(of, "*") {
			of = "(" + of + ")"
		}
		return of + "." + fn.Name()
	}
	return strings.TrimPrefix(qualifier(fn.Pkg())+"."+fn.Name(), ".")
}
