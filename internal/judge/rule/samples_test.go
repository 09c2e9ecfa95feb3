package rule

import "testing"

func TestAllocationsRose(t *testing.T) {
	runs := func(values ...float64) []float64 { return values }
	table[bool]{
		"one more":          {AllocationsRose(runs(3), runs(4), false), true},
		"a fraction":        {AllocationsRose(runs(3), runs(3.49), false), false},
		"1 %":               {AllocationsRose(runs(1000), runs(1010), false), false},
		"over 1 %":          {AllocationsRose(runs(1000), runs(1010.5), false), true},
		"2 % of the bytes":  {AllocationsRose(runs(1000), runs(1020), true), false},
		"over 2 %":          {AllocationsRose(runs(1000), runs(1021), true), true},
		"bytes of a set-up": {AllocationsRose(runs(0), runs(16), true), false},
		"more than those":   {AllocationsRose(runs(0), runs(17), true), true},
		"a cold first run":  {AllocationsRose(runs(50, 3, 3, 3, 3), runs(4, 4, 4, 4, 4), false), true},
		"scatter":           {AllocationsRose(runs(1, 3, 5, 7, 9), runs(2, 4, 6, 8, 10), false), false},
	}.check(t)
}

func TestAllocationsFell(t *testing.T) {
	table[bool]{
		"one fewer": {AllocationsFell([]float64{4}, []float64{3}, false), true},
		"1 %":       {AllocationsFell([]float64{1000}, []float64{990}, false), false},
		"scatter":   {AllocationsFell([]float64{2, 4, 6, 8, 10}, []float64{1, 3, 5, 7, 9}, false), false},
	}.check(t)
}

func TestIsNetworkNoise(t *testing.T) {
	table[bool]{
		"under 20 % more":      {IsNetworkNoise(100, 119.9, false), true},
		"over 20 % more":       {IsNetworkNoise(100, 120.1, false), false},
		"over 20 % fewer":      {IsNetworkNoise(100, 79.9, false), false},
		"under 7 % more bytes": {IsNetworkNoise(1000, 1069, true), true},
		"over 7 % more bytes":  {IsNetworkNoise(1000, 1071, true), false},
		"over 7 % fewer bytes": {IsNetworkNoise(1000, 929, true), false},
	}.check(t)
}

func TestTimeIsMaterial(t *testing.T) {
	table[bool]{
		"under 1 % slower": {TimeIsMaterial(1.0095), false},
		"over 1 % faster":  {TimeIsMaterial(0.9895), true},
	}.check(t)
}
