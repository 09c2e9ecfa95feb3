// Package annotate writes the verdicts of check, diff and gate as GitHub Actions workflow commands,
// which show as annotations on a pull request, and adds them to the summary of the job. [Output] also
// writes a comparison in the other formats.
//
// A regression is annotated at its source lines if the checkout that contains the working directory has those files.
// If it does not, a failed limit is annotated at its line in the budget file, and other annotations get no location.
package annotate
