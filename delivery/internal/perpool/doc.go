// Package perpool keeps one value for each pool of connections, so that limits on a pool hold however many
// Databases an application makes of it.
package perpool
