// Package tracetest prepares Go's build cache for tests that build programs instrumented for "msgpath trace".
package tracetest
