package socketdir

import (
	"fmt"
	"os"
	"path/filepath"
)

const (
	maxPathBytes = 103 // the limit for a socket's path on macOS and the BSDs; Linux allows 107

	prefix        = "msgpath-"
	longestSuffix = "4294967295" // the longest random suffix that os.MkdirTemp appends
)

// Make creates a directory that only its owner can enter, for a socket with the given name. The directory is
// in parent, or in /tmp if the socket's path would be too long otherwise. The caller removes it.
func Make(parent, socket string) (string, error) {
	if len(filepath.Join(parent, prefix+longestSuffix, socket)) > maxPathBytes {
		parent = "/tmp"
	}
	dir, err := os.MkdirTemp(parent, prefix)
	if err != nil {
		return "", fmt.Errorf("socketdir: make directory for %s (set TMPDIR to a short, writable path): %w", socket, err)
	}
	return dir, nil
}
