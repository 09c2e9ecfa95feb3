// Package page makes the crash lab's web page: one HTML file that needs no server, loads
// nothing and stores nothing.
//
// The page has no model of its own. [HTML] runs every combination of package crashlab and
// embeds the results, with each step as a row of the drawing. The script looks a run up by its
// number, which is its index in crashlab.All. Without scripts, readers see crashlab.Example.
//
// A design is a combination without its crashes and extra deliveries. The page's map has a
// square for each design, and in each square a place for each pair of crashes.
//
// A second model in JavaScript could drift, and WebAssembly would need megabytes and a weaker
// Content-Security-Policy. The script builds no HTML from strings. The diagram is an HTML table, so it
// works with a screen reader.
//
// [Proofs] returns the recorded reports of package proof, which kills real processes. A
// combination that no report confirms is marked "Model only".
package page
