// Package outage tests that short network outages, suspended processes and overload lose no accepted message. It uses
// relaynode processes and the kernel's own TCP, because a proxy or a simulated network hides the cause of such losses:
// TCP backs off during an outage, and retransmits long after the outage has ended.
//
// The tests run with MSGPATH_SLOW_TESTS, in a network namespace that they make themselves. They need Linux,
// /dev/net/tun, and root or user namespaces. Without these they are skipped, or fail if MSGPATH_REQUIRE_NETNS is set.
// TestSuspensionBeforeGraft is skipped or fails in the same way if it cannot set up its starting state, because in
// every attempt a gossipsub heartbeat adds a node to the mesh too early.
package outage
