// Package archivetest tests an [archive.Backend].
//
// The test of each backend calls [Exercise] with a function that opens an empty backend. Exercise tests the
// contract of the interface. It does not test what is specific to one backend, such as whether the rows are still
// there when a file is reopened. It closes the backends that it opens and leaves no goroutine running.
// [Benchmark] measures inserts.
//
// A reference such as nwaku#471 names an issue in another project, from which a test takes its case.
//
//msgpath:uncounted linked by tests alone
package archivetest
