package enr

import (
	"bytes"
	"encoding/binary"
)

// RLP has two kinds of item, strings and lists. These bytes encode an empty one, and are the base of other headers.
const (
	emptyString = 0x80
	emptyList   = 0xc0
)

// uintBytes returns the content of the RLP string for n: big-endian, without leading zeros.
func uintBytes(n uint64) []byte {
	return bytes.TrimLeft(binary.BigEndian.AppendUint64(nil, n), "\x00")
}

func appendString(b, s []byte) []byte {
	if len(s) == 1 && s[0] < emptyString {
		return append(b, s[0])
	}
	return append(appendHeader(b, emptyString, len(s)), s...)
}

// encodeList returns the RLP list of items, which are already encoded and concatenated.
func encodeList(items []byte) []byte {
	return append(appendHeader(nil, emptyList, len(items)), items...)
}

func appendHeader(b []byte, kind byte, size int) []byte {
	const maxShortSize = 55
	if size <= maxShortSize {
		return append(b, kind+byte(size))
	}
	length := uintBytes(uint64(size))
	return append(append(b, kind+maxShortSize+byte(len(length))), length...)
}
