package tracefile

import (
	"os"
)

// MarksSize is the size of a file of marks.
const MarksSize = 1 << 20

// Marks has a byte for each changed function, which an idle program sets when it enters that function.
var Marks = &unsharedMarks

var unsharedMarks [MarksSize]byte

// shareMarks maps the file that MSGPATH_MARKS names, so that no crash loses a mark.
func shareMarks() {
	f, err := os.OpenFile(os.Getenv("MSGPATH_MARKS"), os.O_RDWR, 0)
	if err != nil {
		return
	}
	defer f.Close()
	if memory := mapMemory(f, MarksSize); memory != nil {
		Marks = (*[MarksSize]byte)(memory)
	}
}
