// Package topology makes the graphs in which the nodes of a mesh benchmark are connected.
package topology
