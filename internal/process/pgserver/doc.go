// Package pgserver starts private, throw-away PostgreSQL servers from the newest binaries in
// /usr/lib/postgresql or in PATH. It does not support Windows.
//
// A server keeps all its files in one new folder that no other user may enter. It listens on a Unix socket in that
// folder, by default on no TCP port, and requires a random password. PostgreSQL refuses to run as root, so if this
// process is root, the server runs as the user postgres or nobody. [Server.Close] stops the server and removes the
// folder. If this process dies first, Linux stops the server, but its folder stays in the directory for
// temporary files.
//
// If the folder's path is too long for a socket, the socket gets a second private folder, in /tmp.
//
// These servers are for data that may be lost: without Options.Sync nothing is fsynced.
package pgserver
