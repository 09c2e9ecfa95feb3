// Package format names the formats of results, and says what each of them can show.
//
// The readers of result files store the format in every run. JSON, locks and budgets carry it as a key,
// so these names are stored data and never change.
package format
