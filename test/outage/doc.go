// Package outage tests that short outages, suspensions and overload lose no accepted message, with relaynode
// processes and the kernel's own TCP. A proxy or a simulated network hides the cause of such losses: TCP backs off
// during an outage, and retransmits long after its end.
//
// The tests run with MSGPATH_SLOW_TESTS, in a network namespace that they make themselves. They need Linux,
// /dev/net/tun, and root or user namespaces. Without these they are skipped, or fail if MSGPATH_REQUIRE_NETNS is set.
// The same holds for a test that repeatedly loses a race with a heartbeat while it sets up its starting state.
package outage
