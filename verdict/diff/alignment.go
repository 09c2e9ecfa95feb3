package diff

import (
	"strconv"
	"strings"

	"github.com/msgpath/msgpath/verdict"
)

// alignment matches the unchanged lines of two versions of a program's source, as the diff command does.
type alignment struct {
	sources     [2]verdict.Source
	lineNumbers map[string][2]map[int]int // by file; [i] maps line numbers of sources[i] to those of sources[0]
}

func newAlignment(first, second verdict.Source) alignment {
	return alignment{[2]verdict.Source{first, second}, make(map[string][2]map[int]int)}
}

// positionInFirst takes a line of sources[side], such as "a.go:12", and returns its position in sources[0]. It
// returns "" unless both sources have the line.
func (a alignment) positionInFirst(side int, line string) string {
	colon := strings.LastIndexByte(line, ':')
	file := line[:max(colon, 0)]
	numbers, known := a.lineNumbers[file]
	if !known {
		numbers = [2]map[int]int{{}, {}}
		commonLines(fingerprints(a.sources[0], file), fingerprints(a.sources[1], file), func(i, j int) { numbers[0][i+1], numbers[1][j+1] = i+1, i+1 })
		a.lineNumbers[file] = numbers
	}
	number, _ := strconv.Atoi(line[colon+1:]) // 0 after an error, which matches no line
	if numbers[side][number] == 0 {
		return ""
	}
	return file + ":" + strconv.Itoa(numbers[side][number])
}

// fingerprints returns the hash of each line of file.
func fingerprints(source verdict.Source, file string) (lines []string) {
	const fingerprintLen = 4
	for all := source.Fingerprints[file]; len(all) >= fingerprintLen; all = all[fingerprintLen:] {
		lines = append(lines, all[:fingerprintLen])
	}
	return lines
}

// commonLines calls pair with the indexes of each line in a longest common subsequence of a and b. In two very long
// files it pairs only the lines before the first difference and after the last.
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
	const maxCells = 1 << 26
	width := len(b) + 1
	if int64(len(a)+1)*int64(width) > maxCells {
		return
	}
	// Cell (i, j) is the length of the longest common subsequence of a[i:] and b[j:].
	longest := make([]uint16, (len(a)+1)*width)
	for i := len(a) - 1; i >= 0; i-- {
		for j := len(b) - 1; j >= 0; j-- {
			at := i*width + j
			longest[at] = max(longest[at+1], longest[at+width])
			if a[i] == b[j] {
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
