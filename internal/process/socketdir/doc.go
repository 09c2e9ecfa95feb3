// Package socketdir makes directories for Unix sockets. A socket's path is limited to about 100 bytes,
// which the directory for temporary files alone can exceed.
package socketdir
