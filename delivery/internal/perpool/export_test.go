package perpool

import "slices"

// Frames are the names by which a profile shows a Delivery's goroutines, without those that tests add.
var Frames = slices.Concat(ours, callers)
