package perpool

// Frames are the names by which a profile shows a Delivery's goroutines.
var Frames = append([]string{preparer}, ours...)
