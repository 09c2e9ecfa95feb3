package provezero

import (
	"fmt"
	"go/types"
	"slices"

	"golang.org/x/tools/go/packages"
)

// paddedStructs names the last field of each struct that counters make larger: Go pads a struct that ends with
// a field of no size. Comparing code cannot show that, because the reference keeps its Sets.
func paddedStructs(pkgs []*packages.Package, counters string) (padded []string) {
	seen := make(map[*types.Struct]bool)
	for _, pkg := range pkgs {
		for _, expression := range pkg.TypesInfo.Types {
			s, ok := expression.Type.Underlying().(*types.Struct)
			if !ok || seen[s] {
				continue
			}
			seen[s] = true
			if isPadded(s, pkg.TypesSizes, counters) {
				last := s.Field(s.NumFields() - 1)
				padded = append(padded, fmt.Sprintf("%s: Go pads the struct after its last field, %s: move that field to the top", pkg.Fset.Position(last.Pos()), last.Name()))
			}
		}
	}
	slices.Sort(padded)
	return slices.Compact(padded)
}

func isPadded(s *types.Struct, sizes types.Sizes, counters string) bool {
	fields := slices.Collect(s.Fields())
	for len(fields) > 0 && onlyCounts(fields[len(fields)-1].Type(), counters) {
		fields = fields[:len(fields)-1]
	}
	if len(fields) == 0 || len(fields) == s.NumFields() {
		return false
	}
	// Some type argument leaves no room for the padding, and generic code hides which are used.
	if hasGenericSize(s) {
		return true
	}
	return sizes.Sizeof(s) > sizes.Sizeof(types.NewStruct(fields, nil))
}

// onlyCounts reports whether t is an empty type of package counters, or consists of such types.
func onlyCounts(t types.Type, counters string) bool {
	switch u := t.Underlying().(type) {
	case *types.Array:
		return onlyCounts(u.Elem(), counters)
	case *types.Struct:
		if u.NumFields() == 0 {
			named, ok := types.Unalias(t).(*types.Named)
			return ok && named.Obj().Pkg().Path() == counters
		}
		for field := range u.Fields() {
			if !onlyCounts(field.Type(), counters) {
				return false
			}
		}
		return true
	}
	return false
}

// hasGenericSize reports whether the size of t depends on a type parameter.
func hasGenericSize(t types.Type) bool {
	switch u := t.Underlying().(type) {
	case *types.Array:
		return hasGenericSize(u.Elem())
	case *types.Struct:
		for field := range u.Fields() {
			if hasGenericSize(field.Type()) {
				return true
			}
		}
	}
	_, isParameter := types.Unalias(t).(*types.TypeParam)
	return isParameter
}
