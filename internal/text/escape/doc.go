// Package escape keeps names that come from input files from being interpreted by whatever
// displays them: a terminal, a Markdown renderer or a spreadsheet.
//
// Escape once, where the text is written out. HTML is left to html/template.
package escape
