package provezero

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// checkOverlay returns an error if the go command would ignore an entry of b.overlay. The go command silently does
// that if it knows the file by another path, for example through a symbolic link. The proof would then compare the
// unmodified source with itself.
//
// checkOverlay tests this with an overlay of its own, which adds a "//go:build ignore" file next to each file of
// b.overlay. If go list reports an added file among its IgnoredGoFiles, the go command recognizes the path.
func (g goTool) checkOverlay(ctx context.Context, b build, pkgs []string) error {
	const suffix = ".control.go"
	paths := slices.Sorted(maps.Keys(b.overlay))
	b.overlay = make(map[string][]byte)
	for _, path := range paths {
		b.overlay[path+suffix] = []byte("//go:build ignore\n\npackage control\n")
	}
	const format = `{{range .IgnoredGoFiles}}{{$.Dir}}/{{.}}{{"\n"}}{{end}}`
	out, err := g.compile(ctx, b, []string{"list", "-deps", "-f", format}, pkgs...)
	if err != nil {
		return err
	}
	ignoredFiles := strings.Split(out, "\n")
	for _, path := range paths {
		if !slices.Contains(ignoredFiles, path+suffix) {
			return fmt.Errorf("provezero: %w: the go command ignores the overlay for %s, so the source would be compared with itself; "+
				"run again in a copy of the module whose path has no symbolic link", ErrNothing, path)
		}
	}
	return nil
}
