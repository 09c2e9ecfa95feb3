package enr

import (
	"bytes"
	"encoding/binary"
)

// The first bytes of RLP's two kinds of item when they are empty.
const (
	emptyString = 0x80
	emptyList   = 0xc0
)

// integer returns n as RLP has it in a string: big-endian, without leading zeros.
func integer(n uint64) []byte {
	return bytes.TrimLeft(binary.BigEndian.AppendUint64(nil, n), "\x00")
}

func appendString(b, s []byte) []byte {
	if len(s) == 1 && s[0] < emptyString {
		return append(b, s[0])
	}
	return append(appendHeader(b, emptyString, len(s)), s...)
}

// list returns the list of items that are encoded already.
func list(items []byte) []byte {
	return append(appendHeader(nil, emptyList, len(items)), items...)
}

func appendHeader(b []byte, kind byte, size int) []byte {
	const longestShort = 55
	if size <= longestShort {
		return append(b, kind+byte(size))
	}
	length := integer(uint64(size))
	return append(append(b, kind+longestShort+byte(len(length))), length...)
}
