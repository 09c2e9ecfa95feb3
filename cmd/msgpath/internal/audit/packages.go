package audit

import (
	"context"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/process/command"
)

const nodeProgram = module + "cmd/relaynode"

// harness matches the imports with which the routes simulate a network and report their results.
var harness = anyOf(module + `(verdict|bench/.*|internal/(judge|process|testutil)/.*|internal/base/probe)`)

// NodePackages returns the import paths of the node's packages in the checkout in dir: relaynode with its imports, and
// what the routes import other than through their harness.
func NodePackages(ctx context.Context, dir string) ([]string, error) {
	return importedPackages(ctx, dir, nil, routesPackage, nodeProgram)
}

// importedPackages is NodePackages for the given routes and programs. It adds env to the environment of the go command.
func importedPackages(ctx context.Context, dir string, env []string, routes string, programs ...string) ([]string, error) {
	list := func(args ...string) ([]string, error) {
		output, err := command.Text(ctx, dir, env, append([]string{"go", "list", "-buildvcs=false", countersFlag}, args...)...)
		return strings.Fields(output), err
	}
	imports, err := list("-f", `{{join .Imports " "}}`, routes)
	if err != nil {
		return nil, err
	}
	const ownPath = "{{if and .Module .Module.Main}}{{.ImportPath}}{{end}}"
	return list(slices.Concat([]string{"-deps", "-f", ownPath}, slices.DeleteFunc(imports, harness.MatchString), programs)...)
}
