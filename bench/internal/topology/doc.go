// Package topology builds the graphs that say which nodes of a mesh benchmark are connected to each other.
package topology
