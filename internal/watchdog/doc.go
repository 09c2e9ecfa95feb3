// Package watchdog detects that the relay has deadlocked during a benchmark. Package bench marks the calls that then
// never return, and msgpath's main function runs [AwaitHang] and ends the process. In any other program, the marks have
// no effect.
//
// Two kinds of call are watched: the loop that publishes a run's messages, and stopping one node. The loop reports
// progress after each publication and each delivery. Do not watch a call whose duration grows with the workload, such
// as a target's Start, Flush or Verify, because correct code may take any time there. A timeout of the call's context
// cannot replace the watchdog, because a mutex ignores it.
package watchdog
