package meter

import "testing"

// An allocation in Read would be charged to the code being measured.
func TestReadAllocatesNothing(t *testing.T) {
	if n := testing.AllocsPerRun(10, func() { Read() }); n != 0 {
		t.Errorf("a reading makes %v allocations", n)
	}
}
