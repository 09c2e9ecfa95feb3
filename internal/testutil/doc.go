// Package testutil has helpers for the tests of all packages. Each of its subpackages serves one kind of test.
//
// # Ports, sockets and macOS
//
//   - Use [ReservePort] for an address that must refuse connections, or stay the same when a server restarts. The
//     system may give a port that is not reserved to another process.
//   - Put a Unix socket in [SocketDir]. TMPDIR can be too long for a socket's path.
//   - macOS has no /dev/shm and no 127.0.0.2, and its TMPDIR is behind a symbolic link. Resolve t.TempDir() before
//     you compare it with a real path, and use p2ptest.HostAt for peers with chosen addresses.
//   - In the test scripts of cmd/msgpath-check, use their command "edit SCRIPT FILE…" instead of sed -i, which
//     differs on macOS. The scripts that run only as slow tests still need GNU sed.
package testutil
