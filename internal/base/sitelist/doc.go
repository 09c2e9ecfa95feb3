// Package sitelist finds the sites that Go source files declare, and reads a file that lists sites. A site is a named
// place in the code whose operations are counted, and is declared by a call of counters.NewSite.
package sitelist
