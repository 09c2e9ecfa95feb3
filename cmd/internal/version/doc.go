// Package version describes the running program for its --version flag.
package version
