package provezero

import (
	"fmt"
	"go/types"
	"slices"

	"golang.org/x/tools/go/packages"
)

// paddedStructs returns a message for each struct that is larger because it ends with an empty type of package
// counters, such as Set: Go adds padding after a last field of size 0. The comparison of machine code cannot find this
// cost, because strip leaves fields of type Set in place, so both compared builds have the padding.
func paddedStructs(pkgs []*packages.Package, countersPath string) (padded []string) {
	seen := make(map[*types.Struct]bool)
	for _, pkg := range pkgs {
		for _, expression := range pkg.TypesInfo.Types {
			s, ok := expression.Type.Underlying().(*types.Struct)
			if !ok || seen[s] {
				continue
			}
			seen[s] = true
			if isPadded(s, pkg.TypesSizes, countersPath) {
				last := s.Field(s.NumFields() - 1)
				padded = append(padded, fmt.Sprintf("%s: Go pads the struct after its last field, %s: move that field to the top", pkg.Fset.Position(last.Pos()), last.Name()))
			}
		}
	}
	slices.Sort(padded)
	return slices.Compact(padded)
}

func isPadded(s *types.Struct, sizes types.Sizes, countersPath string) bool {
	fields := slices.Collect(s.Fields())
	for len(fields) > 0 && isEmptyCountersType(fields[len(fields)-1].Type(), countersPath) {
		fields = fields[:len(fields)-1]
	}
	if len(fields) == 0 || len(fields) == s.NumFields() {
		return false
	}
	// The size of a generic struct depends on its type arguments, which are unknown here. With some type arguments the
	// padding would not fit into the bytes that alignment leaves unused, so assume that the struct grows.
	if hasGenericSize(s) {
		return true
	}
	return sizes.Sizeof(s) > sizes.Sizeof(types.NewStruct(fields, nil))
}

// isEmptyCountersType reports whether t is an empty struct type of package counters, or an array or struct that
// contains only such types.
func isEmptyCountersType(t types.Type, countersPath string) bool {
	switch u := t.Underlying().(type) {
	case *types.Array:
		return isEmptyCountersType(u.Elem(), countersPath)
	case *types.Struct:
		if u.NumFields() == 0 {
			named, ok := types.Unalias(t).(*types.Named)
			return ok && named.Obj().Pkg().Path() == countersPath
		}
		for field := range u.Fields() {
			if !isEmptyCountersType(field.Type(), countersPath) {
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
