package rule

import "testing"

func TestAllocationsRose(t *testing.T) {
	of := func(values ...float64) []float64 { return values }
	table[bool]{
		"one more":          {AllocationsRose(of(3), of(4), false), true},
		"a fraction":        {AllocationsRose(of(3), of(3.49), false), false},
		"1 %":               {AllocationsRose(of(1000), of(1010), false), false},
		"over 1 %":          {AllocationsRose(of(1000), of(1010.5), false), true},
		"2 % of the bytes":  {AllocationsRose(of(1000), of(1020), true), false},
		"over 2 %":          {AllocationsRose(of(1000), of(1021), true), true},
		"bytes of a set-up": {AllocationsRose(of(0), of(16), true), false},
		"more than those":   {AllocationsRose(of(0), of(17), true), true},
		"a cold first run":  {AllocationsRose(of(50, 3, 3, 3, 3), of(4, 4, 4, 4, 4), false), true},
		"scatter":           {AllocationsRose(of(1, 3, 5, 7, 9), of(2, 4, 6, 8, 10), false), false},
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
