package main

import (
	"slices"

	"github.com/alecthomas/kong"
)

// printHelp adds the arguments and flags of a default subcommand to the help of its parent, since
// users call "msgpath bench" and "msgpath gate" without naming one.
func printHelp(options kong.HelpOptions, ctx *kong.Context) error {
	if parent := ctx.Selected(); parent != nil && parent.DefaultCmd != nil {
		own := *parent
		defer func() { *parent = own }()
		parent.Flags = slices.Concat(own.Flags, own.DefaultCmd.Flags)
		parent.Positional = own.DefaultCmd.Positional
	}
	return kong.DefaultHelpPrinter(options, ctx)
}

// isPassthroughHelp reports whether command passes its arguments to another program, as "trace go" does, and its only
// argument is --help or -h. Kong does not look for flags among such arguments.
func isPassthroughHelp(command *kong.Node) bool {
	if !command.Passthrough {
		return false
	}
	args, _ := command.Positional[0].Target.Interface().([]string)
	return len(args) == 1 && (args[0] == "--help" || args[0] == "-h")
}
