// Package watchdog detects that the relay has deadlocked during a benchmark. Package bench marks the calls that then
// never return, and msgpath's main function runs [AwaitHang] and ends the process. In any other program, the marks have
// no effect.
//
// Two kinds of call are watched: sending messages, which reports progress for each of them, and stopping one node. Do
// not watch a call whose duration grows with the workload, such as a target's Start, Flush or Verify, because correct
// code may take any time there. A timeout of the call's context is no substitute, because a mutex ignores it.
package watchdog
