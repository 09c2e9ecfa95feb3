package diff

import (
	"strconv"
	"strings"

	"github.com/msgpath/msgpath/verdict"
)

// alignment pairs the lines of two sources as a diff of their files does.
type alignment struct {
	sources [2]verdict.Source
	files   map[string][2]map[int]int // by side and line: the line in the first source
}

func newAlignment(first, second verdict.Source) alignment {
	return alignment{[2]verdict.Source{first, second}, make(map[string][2]map[int]int)}
}

// inFirst returns the name that a line of one side has in the first source, or "" if the other
// side lacks the line.
func (a alignment) inFirst(side int, line string) string {
	colon := strings.LastIndexByte(line, ':')
	file := line[:max(colon, 0)]
	kept, known := a.files[file]
	if !known {
		kept = [2]map[int]int{{}, {}}
		commonLines(fingerprints(a.sources[0], file), fingerprints(a.sources[1], file), func(i, j int) { kept[0][i+1], kept[1][j+1] = i+1, i+1 })
		a.files[file] = kept
	}
	number, _ := strconv.Atoi(line[colon+1:]) // there is no line 0
	if kept[side][number] == 0 {
		return ""
	}
	return file + ":" + strconv.Itoa(kept[side][number])
}

func fingerprints(source verdict.Source, file string) (lines []string) {
	const size = 4
	for all := source.Fingerprints[file]; len(all) >= size; all = all[size:] {
		lines = append(lines, all[:size])
	}
	return lines
}

// commonLines calls pair with the indexes of a longest common subsequence. Between the first and
// the last difference of two very long files it pairs nothing.
func commonLines(a, b []string, pair func(i, j int)) {
	start := 0
	for ; start < min(len(a), len(b)) && a[start] == b[start]; start++ {
		pair(start, start)
	}
	for min(len(a), len(b)) > start && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
		pair(len(a), len(b))
	}
	a, b = a[start:], b[start:]
	const mostCells = 1 << 26
	width := len(b) + 1
	if int64(len(a)+1)*int64(width) > mostCells {
		return
	}
	longest := make([]uint16, (len(a)+1)*width) // of a[i:] and b[j:]
	for i := len(a) - 1; i >= 0; i-- {
		for j := len(b) - 1; j >= 0; j-- {
			at := i*width + j
			if longest[at] = max(longest[at+1], longest[at+width]); a[i] == b[j] {
				longest[at] = longest[at+width+1] + 1
			}
		}
	}
	for i, j := 0, 0; i < len(a) && j < len(b); {
		switch at := i*width + j; {
		case a[i] == b[j]:
			pair(start+i, start+j)
			i, j = i+1, j+1
		case longest[at+width] >= longest[at+1]:
			i++
		default:
			j++
		}
	}
}
