// Package perpool has what both databases need to share the application's pool of connections. [Map] keeps one value
// for each pool, so that limits hold however many Databases an application makes of it. [Watch] breaks a lock cycle
// that leads through the pool.
package perpool
