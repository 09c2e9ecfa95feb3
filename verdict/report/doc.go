// Package report shows a [verdict.Record] to people: as one HTML page ([WriteHTML]), as a
// Markdown document ([WriteMarkdown]), and as two pictures for a README ([WritePictures]).
//
// The page is one file without a script that loads nothing. It can be mailed, kept and
// printed, and follows its reader's preference for light or dark. Verdicts come from
// packages diff and gate: this package judges nothing and only puts what matters first.
//
// A session of this project's own benchmark is also compared with the published baseline of
// logos-delivery, and its Markdown has every run as CSV: that document is docs/baseline.md.
// Acceptance criteria are shown as the record has them; they are not checked again.
//
// Markdown and HTML take time linear in rows and call sites. Names from input are escaped.
//
// What is not known is "n/a", never 0. An unusable run is listed with its reason and
// appears in no figure.
//
// Everything is a function of its arguments. There is no clock, no goroutine, and nothing
// to close.
package report
