// Package sitelist finds the counter sites that source declares, and reads a list of sites.
package sitelist
