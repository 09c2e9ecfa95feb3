// Package meter reads the CPU time and the allocations of this process. The benchmark and the routes measure with it.
package meter
