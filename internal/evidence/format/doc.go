// Package format names the formats of results, and says what each of them can show.
//
// A reader stores the format in every run that it reads. JSON, locks and budgets carry it as a key,
// so these names are stored data and never change.
package format
