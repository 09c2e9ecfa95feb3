// Package sheet reads a table from CSV as spreadsheets save it: with any common delimiter, a
// title above the header, empty rows, and numbers in the user's locale.
package sheet
