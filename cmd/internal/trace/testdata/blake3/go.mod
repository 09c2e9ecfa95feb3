// TestBlake3Versions also builds this module with another version of blake3, so go.sum has both.
module example.org/hashes

go 1.26.6

require github.com/zeebo/blake3 v0.3.0

require (
	github.com/klauspost/cpuid/v2 v2.4.2 // indirect
	golang.org/x/sys v0.50.0 // indirect
)
