// Package accept writes the entries of msgpath-trace.yaml that accept findings of the aliasing check.
package accept
