// Package sqlite replaces github.com/glebarez/go-sqlite, a fork of modernc.org/sqlite, with the
// original, so that a program registers the driver "sqlite" only once.
package sqlite
