// Package testutil has what the tests of all packages share. The packages below it each serve one
// kind of test.
//
// # Ports, sockets and macOS
//
//   - Take an address that must refuse connections, or outlast a server's restart, from [ReservePort]. A freed
//     port can go to another process.
//   - Put a Unix socket in [SocketDir]. TMPDIR can be too long for a socket's path.
//   - macOS has no /dev/shm and no 127.0.0.2, and its TMPDIR is behind a symbolic link. Resolve t.TempDir() before
//     you compare it with a real path, and use p2ptest.HostAt for peers with chosen addresses.
//   - In the scripts of cmd/msgpath-check, write "edit SCRIPT FILE…" instead of sed -i, which differs on macOS.
//     Slow scripts still need GNU sed.
package testutil
