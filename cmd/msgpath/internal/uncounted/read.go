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

// A summary is what the analysis needs to know about one package.
type summary struct {
	pkg        *types.Package
	units      []*unit
	exceptions []*Exception

	declarations []*Exception // the comments with PassDirective; most are for work that only the audit sees
}

// A unit is a node of the call graph: a declared function, including its function literals, or the initializer
// of a package-level variable.
type unit struct {
	pkg              *types.Package
	fn               *types.Func // nil for variables
	variable         string      // the variable's name; "" for functions
	at               Place
	sites            []*site
	counterCalls     []counterCall
	readsBytes       bool       // the unit reads bytes itself or, after newProgram, through its callees
	exception        *Exception // applies to the whole unit; may be nil
	packageException *Exception // applies to the unit's whole package; may be nil

	// newProgram and findUncounted fill in these fields.
	callers        []caller
	performs       eventSet // events that the unit may perform, itself or through its callees
	sharedFindings eventSet // events already reported for one of the unit's sites that have sharesFinding set
}

// A site is a place in a unit that performs an event (a decode, encode, hash or copy), or that mentions a function
// that may perform one. To mention a function is to call it or to use it as a value.
type site struct {
	event         Event       // 0 if the site only mentions a function
	callee        *types.Func // nil for built-in functions and conversions
	isValue       bool        // callee is used as a value, not called
	passesBytes   bool        // callee gets a byte slice as an argument
	sharesFinding bool        // the unit gets one finding per kind of event for all such sites
	what          string      // the site's name in a report
	at            Place
	scope         span       // the code that runs together with the site
	lineException *Exception // applies to the site's line; may be nil
	declaration   *Exception // the PassDirective of the site's line; may be nil
	checkedEvents eventSet   // events for which checkSite has already visited the site
}

// A counterCall is a call of package counters, or of a helper that only counts.
type counterCall struct {
	event Event
	scope span
}

// A span is a range of source that holds a whole unit or one function literal. See reader.scope.
type span struct{ from, to token.Pos }

// nestsWith reports whether s contains t or t contains s.
func (s span) nestsWith(t span) bool {
	return s.from <= t.from && t.to <= s.to || t.from <= s.from && s.to <= t.to
}

// A reader finds the sites and counter calls in the units of one file, one unit at a time.
type reader struct {
	*packages.Package
	root               string // directory of the module
	exceptionsByLine   map[int]*Exception
	declarationsByLine map[int]*Exception
	unit               *unit // the unit that is being read
	unitSpan           span
	payloads           map[types.Object]bool // variables that were assigned a payload
}

// summarize reads the functions and variables of a package.
func summarize(pkg *packages.Package, root string) *summary {
	s := &summary{pkg: pkg.Types}
	var packageException *Exception
	for _, file := range pkg.Syntax {
		if ast.IsGenerated(file) {
			continue
		}
		r := reader{Package: pkg, root: root}
		s.exceptions = append(s.exceptions, r.readExceptions(file)...)
		s.declarations = append(s.declarations, r.readDeclarations(file)...)
		packageException = cmp.Or(packageException, r.exceptionsByLine[r.place(file.Package).Line])
		read := func(u *unit, decl ast.Node, outerDecl ast.Node) {
			u.pkg = pkg.Types
			u.at = r.place(decl.Pos())
			u.exception = cmp.Or(r.exceptionsByLine[u.at.Line], r.exceptionsByLine[r.place(outerDecl.Pos()).Line])
			r.unit = u
			r.unitSpan = span{decl.Pos(), decl.End()}
			r.payloads = make(map[types.Object]bool)
			ast.PreorderStack(decl, nil, r.visit)
			u.dropUnknownFieldEncodes()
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
		u.packageException = packageException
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

// dropUnknownFieldEncodes removes u's protowire encodes if u also decodes with protowire. Such a function is assumed
// to be a decoder that encodes only to preserve unknown fields.
func (u *unit) dropUnknownFieldEncodes() {
	isProtowire := func(e Event) func(*site) bool {
		return func(s *site) bool { return s.event == e && s.callee != nil && s.callee.Pkg().Path() == protowirePath }
	}
	if slices.ContainsFunc(u.sites, isProtowire(Decode)) {
		u.sites = slices.DeleteFunc(u.sites, isProtowire(Encode))
	}
}

func (r *reader) visit(n ast.Node, stack []ast.Node) bool {
	if r.readsBytes(n) && !r.inCounterCall(stack) {
		r.unit.readsBytes = true
	}
	switch n := n.(type) {
	case *ast.Ident:
		if fn, ok := r.TypesInfo.Uses[n].(*types.Func); ok && fn.Pkg() != nil {
			r.recordMention(n, fn.Origin(), stack)
		}
	case *ast.CallExpr:
		if what := r.describeCopy(n, stack[len(stack)-1]); what != "" {
			r.addSite(&site{event: Copy, what: what, declaration: r.declarationOf(n, n)}, n, stack)
		}
	case *ast.AssignStmt:
		for i, from := range n.Rhs {
			r.recordAssignment(n.Lhs[i], from)
		}
	case *ast.ValueSpec:
		for i, from := range n.Values {
			r.recordAssignment(n.Names[i], from)
		}
	}
	return true
}

// recordMention records that id names the function fn, either as a counter call or as a site.
func (r *reader) recordMention(id *ast.Ident, fn *types.Func, stack []ast.Node) {
	if fn.Pkg().Path() == CountersPath {
		if e := eventByCounter[fn.Name()]; e != 0 && fn.Signature().Recv() == nil {
			r.unit.counterCalls = append(r.unit.counterCalls, counterCall{e, r.scope(stack)})
		}
		return
	}
	var recv types.Type
	if sel, ok := stack[len(stack)-1].(*ast.SelectorExpr); ok && r.TypesInfo.Selections[sel] != nil {
		recv = r.TypesInfo.Selections[sel].Recv()
	}
	call := callOf(id, stack)
	s := &site{event: eventOf(fn, recv), callee: fn, isValue: call == nil, what: funcName(fn, r.Types)}
	if s.event == 0 && call != nil && slices.Contains(codecPackages, fn.Pkg().Path()) && r.takesMessage(call) {
		s.event = codecNames.event(fn.Name())
	}
	s.passesBytes = call != nil && r.takesBytes(call) && !r.inCounterCall(stack)
	s.sharesFinding = s.event == Hash || fn.Pkg().Path() == protowirePath
	s.declaration = r.declarationOf(id, call)
	r.addSite(s, id, stack)
}

// callOf returns the call of the function that id names, or nil if the function is not called there.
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

// addSite adds s to the current unit, at the position of n. It looks for s.lineException on the first line of n, and
// then on the first line of each enclosing node, up to the innermost statement.
func (r *reader) addSite(s *site, n ast.Node, stack []ast.Node) {
	s.at = r.place(n.Pos())
	s.scope = r.scope(stack)
	if sel, ok := stack[len(stack)-1].(*ast.SelectorExpr); ok && sel.Sel == n {
		s.at = r.place(sel.Pos())
	}
	s.lineException = r.exceptionsByLine[r.place(n.Pos()).Line]
	for _, around := range slices.Backward(stack) {
		s.lineException = cmp.Or(s.lineException, r.exceptionsByLine[r.place(around.Pos()).Line])
		if _, ok := around.(ast.Stmt); ok {
			break
		}
	}
	r.unit.sites = append(r.unit.sites, s)
}

// scope returns the code that runs together with the last node of stack. A function literal that is passed as an
// argument, returned or stored may run at another time than the code around it, so the result is the innermost such
// literal, or else the whole unit. A literal that is called in place or assigned to a plain variable belongs to the
// code around it.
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
			passedOn = slices.ContainsFunc(around.Lhs, func(x ast.Expr) bool {
				_, local := x.(*ast.Ident)
				return !local
			})
		}
		if passedOn {
			return span{lit.Pos(), lit.End()}
		}
	}
	return r.unitSpan
}

// funcName returns "f", "T.m" or "(*T).m", qualified with the package's name unless fn is in the package from.
func funcName(fn *types.Func, from *types.Package) string {
	qualifier := func(p *types.Package) string {
		if p == from {
			return ""
		}
		return p.Name()
	}
	if recv := fn.Signature().Recv(); recv != nil {
		recvName := types.TypeString(recv.Type(), qualifier)
		if strings.HasPrefix(recvName, "*") {
			recvName = "(" + recvName + ")"
		}
		return recvName + "." + fn.Name()
	}
	return strings.TrimPrefix(qualifier(fn.Pkg())+"."+fn.Name(), ".")
}
