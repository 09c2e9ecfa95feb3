// Package annotate writes the verdicts of check, diff and gate as GitHub Actions workflow commands,
// which show as annotations on a pull request, and adds them to the summary of the job. [Output] also
// writes a comparison in the other formats.
//
// A regression is placed at its source lines if the checkout around the working directory has
// those files. Otherwise a limit is placed at its line of the budget, and the rest has no file.
package annotate
