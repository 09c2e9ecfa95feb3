// Package stored tests that data written by earlier releases keeps opening, that data from a newer
// release is refused untouched, and that released migrations are unchanged. It contains only tests;
// testdata/README.md says how each fixture was written.
package stored
