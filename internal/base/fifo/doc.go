// Package fifo has first-in, first-out queues whose memory grows and shrinks with their length. A channel with room
// for a long burst would take that memory all the time, and each garbage collection would scan it.
package fifo
