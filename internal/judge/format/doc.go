// Package format names the formats of results, and says what each of them can show.
//
// The readers of result files store the format in every run. JSON output, locks (files of baseline counts) and
// budgets (files of limits) contain the format's name, so these names are stored data and never change.
package format
