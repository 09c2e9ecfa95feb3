// Package pgserver starts private, throw-away PostgreSQL servers from the newest binaries in
// /usr/lib/postgresql or in PATH. It does not support Windows.
//
// A server keeps everything in one new folder that nobody else may enter, listens
// on a socket in it and by default on no port, and asks for a random password. Where the
// process is root, which PostgreSQL refuses, the server runs as the user postgres
// or nobody. [Server.Close] stops it and removes the folder. If the process dies
// before, Linux stops the server; its folder then stays in the directory for
// temporary files.
//
// If the folder's path is too long for a socket, the socket gets a second private folder, in /tmp.
//
// These servers are for data that may be lost: without Options.Sync nothing is fsynced.
package pgserver
