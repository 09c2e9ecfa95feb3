// Package sqlite is a stand-in for github.com/glebarez/go-sqlite, which is a fork of modernc.org/sqlite. It imports
// modernc.org/sqlite instead, so that a program that depends on both registers the driver "sqlite" only once.
package sqlite
