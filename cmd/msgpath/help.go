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
		parent.Flags, parent.Positional = slices.Concat(own.Flags, own.DefaultCmd.Flags), own.DefaultCmd.Positional
	}
	return kong.DefaultHelpPrinter(options, ctx)
}

// passesOnHelp reports whether a command that passes its arguments to another program, as "trace go"
// does, has none but a request for help. The parser does not look for flags among those arguments.
func passesOnHelp(command *kong.Node) bool {
	if !command.Passthrough {
		return false
	}
	args, _ := command.Positional[0].Target.Interface().([]string)
	return len(args) == 1 && (args[0] == "--help" || args[0] == "-h")
}
