// Package lists filters one list by another, in linear time. The result is a new list in the order of the first.
package lists
