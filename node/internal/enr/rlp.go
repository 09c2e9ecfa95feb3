package enr

import (
	"bytes"
	"encoding/binary"
)

// RLP, Ethereum's serialization format, has two kinds of item: strings and lists. Each of these bytes encodes an empty
// item. The header of a longer item starts with the same byte plus an offset: see appendHeader.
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

// appendHeader appends the header of an item with size bytes of content. base is emptyString or emptyList.
func appendHeader(b []byte, base byte, size int) []byte {
	const maxShortSize = 55
	if size <= maxShortSize {
		return append(b, base+byte(size))
	}
	length := uintBytes(uint64(size))
	return append(append(b, base+maxShortSize+byte(len(length))), length...)
}
