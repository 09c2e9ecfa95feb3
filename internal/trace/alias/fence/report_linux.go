package fence

import (
	"strconv"
	"syscall"
	"unsafe"
)

// An event is the first field of a report.
type event string

const (
	started   event = "started"   // the check is on
	full      event = "full"      // there is no room for a loan
	reached   event = "reached"   // the place of a removed copy has run
	lent      event = "lent"      // the copy has been put back
	part      event = "part"      // its origin is a small part of a large object
	contained event = "contained" // it is used during the call that made it
	elsewhere event = "elsewhere" // it is used during that call, by another goroutine
	outlived  event = "outlived"  // it is used after that call
	modified  event = "modified"  // it is written to, which would change its origin
	invalid   event = "invalid"   // a loan of any kind is used after its end
)

var (
	output   int  // descriptor of the file of reports
	noLoan   loan // for reports about the process
	noUse    use
	reported [1 << 16]uint64
	text     [1 << 16]byte // of the report that is being written
	length   int
)

// report appends a line to the output, unless the same line was written before. Its fields are
// separated by tabs: the event; the loan's kind, ending and number of the removed copy; whether a test
// passed its origin; whether the use is a return; and the stacks where the loan was made, ended and was
// used. A stack is a list of function, file and line, each followed by a zero byte.
func report(e event, l *loan, u *use) {
	length = 0
	add(string(e), '\t')
	add(kindNames[l.kind], '\t')
	add(endingNames[l.ending], '\t')
	addNumber(l.copy, '\t')
	add(strconv.FormatBool(l.isInput), '\t')
	add(strconv.FormatBool(u.isReturn), '\t')
	stacks := [...]*stack{&l.made, &l.ended, &u.at}
	if !isFirst(text[:length], &stacks) {
		return
	}
	for _, s := range stacks {
		for _, pc := range s {
			if pc != 0 {
				addFrame(pc)
			}
		}
		add("", '\t')
	}
	text[length-1] = '\n'
	_, _, _ = syscall.RawSyscall(syscall.SYS_WRITE, uintptr(output), uintptr(unsafe.Pointer(&text)), uintptr(length))
}

func isFirst(fields []byte, stacks *[3]*stack) bool {
	const mix = 0x9e3779b97f4a7c15
	hash := uint64(1)
	for _, c := range fields {
		hash = (hash ^ uint64(c)) * mix
	}
	for _, s := range stacks {
		for _, pc := range s {
			hash = (hash ^ uint64(pc)) * mix
		}
	}
	slot := &reported[hash>>48]
	first := *slot != hash
	*slot = hash
	return first
}

func addFrame(pc uintptr) {
	const reserve = 64 // for the number and the separators
	function, file, line := frameAt(pc)
	if length+len(function)+len(file)+reserve > len(text) {
		return
	}
	add(function, 0)
	add(file, 0)
	addNumber(line, 0)
}

func addNumber(n int, end byte) {
	var digits [20]byte
	length += copy(text[length:], strconv.AppendInt(digits[:0], int64(n), 10))
	add("", end)
}

func add(s string, end byte) {
	length += copy(text[length:], s)
	text[length] = end
	length++
}
