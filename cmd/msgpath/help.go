package main

import (
	"slices"

	"github.com/alecthomas/kong"
)

// printHelp adds the flags of a default subcommand to the help of its parent, since users call
// "msgpath bench" and "msgpath gate" without naming one.
func printHelp(options kong.HelpOptions, ctx *kong.Context) error {
	if parent := ctx.Selected(); parent != nil && parent.DefaultCmd != nil {
		own := parent.Flags
		defer func() { parent.Flags = own }()
		parent.Flags = slices.Concat(own, parent.DefaultCmd.Flags)
	}
	return kong.DefaultHelpPrinter(options, ctx)
}
