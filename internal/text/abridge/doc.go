// Package abridge shortens lists in a command's output, which would otherwise grow with the size of the input.
package abridge
