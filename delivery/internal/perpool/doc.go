// Package perpool keeps handlers from deadlocking on the application's pool of connections. It has one value for
// each pool, so that limits hold however many Databases an application makes of it, and a watch for a pool that
// stands still.
package perpool
