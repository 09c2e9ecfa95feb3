package gotree

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
)

// CompiledFiles returns the absolute names of the Go files that the compiler gets for a package. For a cgo package it
// runs cgo, and the result includes the files that cgo generates, which are in the build cache.
func (t *Tree) CompiledFiles(ctx context.Context, pkg string) ([]string, error) {
	out, err := t.goOutput(ctx, []string{"list"}, "-compiled", "-buildvcs=false", "-json=Dir,CompiledGoFiles", "--", pkg)
	if err != nil {
		return nil, err
	}
	var listed struct {
		Dir             string
		CompiledGoFiles []string
	}
	if err := json.Unmarshal(out, &listed); err != nil {
		return nil, fmt.Errorf("read the output of go list: %w", err)
	}
	for i, name := range listed.CompiledGoFiles {
		if !filepath.IsAbs(name) {
			listed.CompiledGoFiles[i] = filepath.Join(listed.Dir, name)
		}
	}
	return listed.CompiledGoFiles, nil
}
