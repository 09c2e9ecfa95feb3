// Package filterpb holds the wire schema of RFC 12/WAKU2-FILTER, and the code that protoc-gen-go generates from it.
// Run "make generate" to regenerate that code.
package filterpb
