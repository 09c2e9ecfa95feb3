// Package watchdog detects that the relay has deadlocked during a benchmark. Package bench marks the calls that then
// never return, and msgpath's main function runs [AwaitHang] and ends the process. The process of a route is watched
// from its start. In a program that does not run AwaitHang, the marks have no effect.
//
// Package bench always watches two kinds of call: the loop that publishes a run's messages, and stopping one node. The
// loop reports progress after each publication and each delivery. The other steps of a run, such as a target's Start,
// Flush and Verify, take longer as the workload grows. They are watched only in small runs, such as those of make
// bench-msgpath, make counts and make lock. A timeout of the call's context cannot replace the watchdog, because a
// mutex ignores it.
package watchdog
