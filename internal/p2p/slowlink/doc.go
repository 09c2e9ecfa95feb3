// Package slowlink carries bytes with a delay and a limited bandwidth, for tests and benchmarks. It works in
// real time and in the virtual time of testing/synctest.
//
// A [Line] is one direction of a network path. [Pipe] makes an in-memory connection over two lines, which behaves
// like TCP without packet loss or slow start. [Splice] puts such a connection between two real ones.
package slowlink
