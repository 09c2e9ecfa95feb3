package diff

import (
	"strings"
	"testing"
)

// Each character stands for one line of a file.
func TestCommonLines(t *testing.T) {
	for _, test := range [][3]string{ // before, after, and after with its new lines in capitals
		{"abc", "axbc", "aXbc"},
		{"ab", "aab", "aAb"},
		{"xaby", "zabaw", "ZabAW"},
		{"abcd", "cdab", "cdAB"},
		{"", "ab", "AB"},
		{"ab", "", ""},
	} {
		got := []byte(strings.ToUpper(test[1]))
		commonLines(strings.Split(test[0], ""), strings.Split(test[1], ""), func(i, j int) { got[j] = test[0][i] })
		if string(got) != test[2] {
			t.Errorf("%q: got %s", test, got)
		}
	}
}
