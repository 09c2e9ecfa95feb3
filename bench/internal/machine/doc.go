// Package machine measures and prepares the process that a benchmark runs in. It reads the process's CPU time and heap
// size, takes CPU profiles, maps memory in advance, pins the process to a CPU, and describes the machine and the build.
// It does not depend on the benchmark's workloads or nodes.
package machine
