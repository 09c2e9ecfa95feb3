package change

import (
	"go/ast"
	"go/token"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/cmd/internal/gotree"
	"github.com/msgpath/msgpath/cmd/internal/trace/edit"
)

// EditsTests reports whether the test files of a package, or the files that they embed, have changed.
func (c *Change) EditsTests(importPath string) bool {
	return c.filesDiffer(c.Base.Packages[importPath].TestInputs(), c.Head.Packages[importPath].TestInputs())
}

func (c *Change) readTestCode(importPath string) (before, after *Code) {
	basePackage, headPackage := c.Base.Packages[importPath], c.Head.Packages[importPath]
	return readCode(c.Base, basePackage, basePackage.TestFiles()), readCode(c.Head, headPackage, headPackage.TestFiles())
}

// EditsBenchmarks reports whether a change to the test files of a package may alter what its existing benchmarks do.
// It assumes so for any change other than adding declarations and editing tests, imports or comments. It also assumes
// so if an init function or TestMain was added or edited, because these run without being called.
func (c *Change) EditsBenchmarks(importPath string) bool {
	if !c.EditsTests(importPath) {
		return false
	}
	before, after := c.readTestCode(importPath)
	isChangedEmbed := func(name string) bool {
		return !slices.Contains(after.Package.TestFiles(), name) && c.Touches(name)
	}
	if before.Unparsed != nil || after.Unparsed != nil ||
		slices.ContainsFunc(after.Package.TestInputs(), isChangedEmbed) {
		return true
	}
	afterDeclarations := after.declarationsAffectingBenchmarks()
	isGone := func(tokens string) bool { return !slices.Contains(afterDeclarations, tokens) }
	runsImplicitly := func(f *Function) bool { return f.Name == "init" || f.Name == "TestMain" }
	return slices.ContainsFunc(before.declarationsAffectingBenchmarks(), isGone) ||
		slices.ContainsFunc(after.functionsNotIn(before), runsImplicitly)
}

// FormerNames returns the names that the new benchmark b may have had in the base: those of the removed benchmarks
// that differ from b only in their names.
func (c *Change) FormerNames(b gotree.Benchmark) (names []string) {
	before, after := c.readTestCode(b.Package)
	tokensAfterName := func(f *Function) string { return strings.TrimPrefix(f.Tokens, "func "+f.Name) }
	afterTokens := make(map[string]string)
	for _, f := range after.Functions {
		afterTokens[f.Name] = tokensAfterName(f)
	}
	for _, f := range before.Functions {
		_, isKept := afterTokens[f.Name]
		if !isKept && gotree.HasTestPrefix(f.Name, "Benchmark") && tokensAfterName(f) == afterTokens[b.Function] {
			names = append(names, f.Name)
		}
	}
	return names
}

// declarationsAffectingBenchmarks returns the tokens of each declaration in c, except imports and tests.
func (c *Code) declarationsAffectingBenchmarks() (all []string) {
	for _, file := range c.Files {
		for _, declaration := range file.Syntax.Decls {
			if mayAffectBenchmarks(declaration) {
				all = append(all, tokensAt(file, declaration))
			}
		}
	}
	return all
}

func mayAffectBenchmarks(declaration ast.Decl) bool {
	switch d := declaration.(type) {
	case *ast.GenDecl:
		return d.Tok != token.IMPORT
	case *ast.FuncDecl:
		return !isTest(edit.FuncName(d))
	}
	return true
}

// isTest reports whether go test -run can select a function with this name: a test, a fuzz test or an example.
func isTest(name string) bool {
	hasPrefix := gotree.HasTestPrefix(name, "Test") || gotree.HasTestPrefix(name, "Fuzz") || gotree.HasTestPrefix(name, "Example")
	return hasPrefix && name != "TestMain" && token.IsIdentifier(name)
}

// Tests returns the sorted names of the tests, fuzz tests and examples of a package.
func Tests(t *gotree.Tree, importPath string) (names []string) {
	p := t.Packages[importPath]
	for _, f := range readCode(t, p, p.TestFiles()).Functions {
		if isTest(f.Name) {
			names = append(names, f.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// TestsOfChange returns the names of the functions in a package's test files that relate to the change. edited has
// those that are new or edited in the working tree. mentioning has the others that mention a changed function or an
// edited test helper. Functions are matched by name alone, so a method of the same name on another type counts too.
func (c *Change) TestsOfChange(importPath string) (edited, mentioning []string) {
	before, after := c.readTestCode(importPath)
	editedFunctions := after.functionsNotIn(before)
	changedNames := make(map[string]bool)
	for _, f := range slices.Concat(c.Functions(), editedFunctions) {
		changedNames[f.Name[strings.LastIndex(f.Name, ".")+1:]] = true // for (*Relay).Next, the key is Next
	}
	isChanged := func(word string) bool { return changedNames[word] }
	for _, f := range after.Functions {
		switch {
		case slices.Contains(editedFunctions, f):
			edited = append(edited, f.Name)
		case slices.ContainsFunc(strings.Fields(f.Tokens), isChanged):
			mentioning = append(mentioning, f.Name)
		}
	}
	return edited, mentioning
}
