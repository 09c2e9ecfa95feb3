// Package page makes the crash lab's web page: one HTML file that needs no server, loads
// nothing and stores nothing.
//
// The page has no model of its own. [HTML] runs every combination of package crashlab and
// embeds the results, with each step as a row of the drawing. The script looks them up.
// Without scripts, readers see the first example.
//
// A second model in JavaScript could drift, and WebAssembly would need megabytes and a weaker
// Content-Security-Policy. The script builds no HTML from strings. The diagram is an HTML table, so it
// works with a screen reader.
//
// Files in proofs/ list the combinations that killed processes have proved, one file per
// database, with the columns of crashlab.Combination and then kills, date and commit. A
// combination that no file has is marked "model only".
package page
