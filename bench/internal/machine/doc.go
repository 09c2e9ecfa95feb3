// Package machine measures and prepares the process that a benchmark runs in: its CPU time, heap and
// profile, the pages that it has mapped, the CPU that it is pinned to, and its environment. It knows
// nothing of workloads or nodes.
package machine
