package lists

import (
	"slices"
	"testing"
)

func TestOrderAndRepeatsAreKept(t *testing.T) {
	all, others := []int{3, 1, 2, 3, 4, 4}, []int{2, 3, 9}
	if got := Among(all, others); !slices.Equal(got, []int{3, 2, 3}) {
		t.Errorf("Among: got %v", got)
	}
	if got := Except(all, others); !slices.Equal(got, []int{1, 4, 4}) {
		t.Errorf("Except: got %v", got)
	}
	if !slices.Equal(all, []int{3, 1, 2, 3, 4, 4}) {
		t.Errorf("the argument has become %v", all)
	}
}
