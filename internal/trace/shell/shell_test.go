package shell

import (
	"slices"
	"testing"
)

// The name of an inlined function literal includes all calls around it. With nested shells (see the package comment),
// that includes the outer shell's msgpath_run_ function.
func TestFoldOfNestedShells(t *testing.T) {
	stack := []string{
		"runtime.msgpath_End",
		"app.handle.T.MarshalOuter.msgpath_run_T_MarshalOuter.handle.T.MarshalOuter.1.T.msgpath_body_MarshalOuter.Marshal.2",
		"json.msgpath_run__Marshal",
		"json.Marshal",
		"app.T.msgpath_body_MarshalOuter",
		"app.handle.T.MarshalOuter.1",
		"app.msgpath_run_T_MarshalOuter",
		"app.T.MarshalOuter",
		"app.handle",
	}
	want := []string{"runtime.msgpath_End", "json.Marshal", "app.T.msgpath_body_MarshalOuter", "app.handle"}
	if got := Fold(stack, func(symbol string) string { return symbol }); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
