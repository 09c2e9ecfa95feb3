// Package accept writes the entries of msgpath-trace.yaml that accept findings of the aliasing check, which
// looks for uses of borrowed bytes that are no longer valid.
package accept
