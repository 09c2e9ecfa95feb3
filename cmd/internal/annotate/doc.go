// Package annotate writes the verdicts of diff and gate as GitHub Actions workflow commands,
// which show as annotations on a pull request.
//
// A regression is placed at its source lines if the checkout around the working directory has
// those files. Otherwise a limit is placed at its line of the budget, and the rest has no file.
package annotate
