package fence

import (
	"strconv"
	"syscall"
	"unsafe"
)

var (
	output   int  // descriptor of the file of reports
	noLoan   loan // for reports about the process
	reported [1 << 16]uint64
	text     [1 << 16]byte // of the report that is being written
	length   int
)

// report appends a line to the output, unless the same line was written before. Its fields are
// separated by tabs: the event, the kind of loan, and the stacks where the loan was made, was shared,
// ended and was used. A stack is a list of function, file and line, each followed by a zero byte.
func report(event string, l *loan, used *stack) {
	if used == nil {
		used = &noLoan.made
	}
	stacks := [...]*stack{&l.made, &l.shared, &l.ended, used}
	if !isFirst(event, &stacks) {
		return
	}
	length = 0
	add(event, '\t')
	add(kindNames[l.kind], '\t')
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

func isFirst(event string, stacks *[4]*stack) bool {
	const mix = 0x9e3779b97f4a7c15
	hash := uint64(1)
	for i := range len(event) {
		hash = (hash ^ uint64(event[i])) * mix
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
	var digits [20]byte
	add(function, 0)
	add(file, 0)
	length += copy(text[length:], strconv.AppendInt(digits[:0], int64(line), 10))
	add("", 0)
}

func add(s string, end byte) {
	length += copy(text[length:], s)
	text[length] = end
	length++
}
