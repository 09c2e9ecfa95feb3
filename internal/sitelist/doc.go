// Package sitelist finds the counter sites that Go source files declare, and reads a file that lists sites.
package sitelist
