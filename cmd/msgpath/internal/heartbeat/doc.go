// Package heartbeat shows that a long step, such as a build, is still running.
package heartbeat
