// Package releases lists msgpath's releases for the compatibility tests.
package releases
