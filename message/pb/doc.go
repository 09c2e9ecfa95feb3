// Package pb holds the wire schema of RFC 14/WAKU2-MESSAGE, and the code that protoc-gen-go generates from it.
// Run "make generate" to regenerate that code.
package pb
