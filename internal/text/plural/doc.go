// Package plural writes a number with its noun.
package plural
