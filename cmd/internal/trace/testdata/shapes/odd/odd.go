// Package odd has a method that cannot be instrumented, because it hides a builtin.
package odd

type Frame struct{}

func (Frame) UnmarshalPart(b []byte, len int) {}
