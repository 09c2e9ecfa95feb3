package main

import (
	"slices"

	"github.com/alecthomas/kong"
)

// printHelp prints the help of the selected command, including the arguments and flags of its default subcommand if
// it has one. The reason is that users type "msgpath bench" and "msgpath gate" without naming the subcommand.
func printHelp(options kong.HelpOptions, ctx *kong.Context) error {
	if parent := ctx.Selected(); parent != nil && parent.DefaultCmd != nil {
		original := *parent
		defer func() { *parent = original }()
		parent.Flags = slices.Concat(original.Flags, original.DefaultCmd.Flags)
		parent.Positional = original.DefaultCmd.Positional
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
