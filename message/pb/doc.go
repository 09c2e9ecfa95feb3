// Package pb holds the wire schemas of RFC 14/WAKU2-MESSAGE and RFC 12/WAKU2-FILTER, and the
// code that protoc-gen-go generates from them. Run "make generate" to regenerate that code.
package pb
