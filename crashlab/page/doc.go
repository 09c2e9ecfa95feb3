// Package page generates the crash lab's web page: one HTML file that needs no server, makes no
// network requests and stores nothing in the browser.
//
// The page does not simulate anything. [HTML] runs every combination of package crashlab and
// embeds the results, with each step as a row of a diagram. The script looks a run up by its
// number, which is its index in crashlab.All. Without scripts, readers see crashlab.Example.
//
// A design is a combination without its crashes and extra deliveries. The page's map is a grid with a square
// for each design. A square has a cell, called a place, for each pair of a producer crash and a consumer crash.
//
// The results are precomputed because a second model in JavaScript could drift from the Go model, and WebAssembly
// would need megabytes and a weaker Content-Security-Policy. The script builds no HTML from strings. The diagram
// is an HTML table, so it works with a screen reader.
//
// [Proofs] returns the recorded reports of package proof, which kills real processes. A
// combination that no report confirms is marked "Model only".
package page
