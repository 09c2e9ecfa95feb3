// Package tracetest prepares the build cache for tests that build traced programs.
package tracetest
