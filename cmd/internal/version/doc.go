// Package version describes the running program for its flag --version.
package version
