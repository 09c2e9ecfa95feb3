package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/msgpath/msgpath/cmd/msgpath/internal/provezero"
)

type proveZeroCommand struct {
	Node     string   `arg:"" optional:"" name:"package" default:"./cmd/relaynode" help:"Main package of the node."`
	Dir      string   `short:"C" default:"." type:"existingdir" help:"Directory of the node's module."`
	Sites    string   `placeholder:"FILE" help:"File that lists the call sites, one per line. Default: those that the source declares."`
	Arch     []string `default:"${architectures}" help:"Architectures for which machine code is compared."`
	Code     bool     `help:"Only compare sizes and machine code. Faster, but not a proof."`
	Packages []string `placeholder:"PKG" help:"With --code, compare these packages and their dependencies instead of all linked packages that depend on counters."`
	Summary  string   `placeholder:"FILE" help:"Write a one-line summary of what was compared to this file."`
	LDFlags  string   `name:"ldflags" placeholder:"FLAGS" help:"Flags for the linker."`
}

func proveZeroVars() kong.Vars {
	return kong.Vars{"architectures": strings.Join(provezero.Architectures(), ",")}
}

// Run checks that a production build contains no counters, and prints a row for each step of that proof.
func (p *proveZeroCommand) Run(ctx context.Context, out *output) error {
	err := provezero.Prove(ctx, provezero.Options{
		Dir: p.Dir, Node: p.Node, Sites: p.Sites, Arches: p.Arch, LDFlags: p.LDFlags,
		Summary: p.Summary, CodeOnly: p.Code, Packages: p.Packages,
	}, out.stdout)
	if err == nil || errors.Is(err, provezero.ErrUsage) || errors.Is(err, context.Canceled) {
		return err // the function run in main.go picks the exit code, as for every other command
	}
	fmt.Fprintln(out.stderr, "msgpath:", err)
	out.code = provezero.ExitCode(err)
	return nil
}
