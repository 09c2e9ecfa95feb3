// Package stored tests that data written by earlier releases can still be opened, that data from a newer release is
// refused and left unmodified, and that released migrations are unchanged. It contains only tests;
// testdata/README.md says how each fixture was written.
package stored
