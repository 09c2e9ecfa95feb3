package sqlite

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
)

// The layout of a write-ahead log: https://sqlite.org/fileformat2.html#the_write_ahead_log.
const (
	logMagic         = 0x377f0682 // plus 1 if checksums read big-endian words
	logHeaderBytes   = 32
	frameHeaderBytes = 24
)

// frame is one page in a log.
type frame struct {
	pageNumber    uint32
	databasePages uint32 // size of the database if the frame commits a transaction, and otherwise 0
	page          []byte
}

// readLog calls visit with each frame of a write-ahead log, until visit returns false. Like
// SQLite it ends at the first frame that is torn or left from an earlier use of the file. A log that
// does not exist has no frames.
func readLog(name string, visit func(frame) (more bool)) error {
	f, err := os.Open(name) // safe: SQLite holds no POSIX lock on the log that Close would release
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // read-only
	in := bufio.NewReader(f)
	word := binary.BigEndian.Uint32
	var header [logHeaderBytes]byte
	if _, err := io.ReadFull(in, header[:]); err != nil {
		return ignoreEOF(err)
	}
	magic := word(header[0:])
	pageSize := word(header[8:])
	salts := header[16:24]
	sum := logChecksum{order: binary.LittleEndian}
	if magic&1 != 0 {
		sum.order = binary.BigEndian
	}
	sum.add(header[:24])
	if magic&^1 != logMagic || pageSize < 512 || pageSize > 65536 || !sum.matches(header[24:]) {
		return nil
	}
	data := make([]byte, frameHeaderBytes+pageSize)
	for {
		if _, err := io.ReadFull(in, data); err != nil {
			return ignoreEOF(err)
		}
		next := frame{pageNumber: word(data), databasePages: word(data[4:]), page: data[frameHeaderBytes:]}
		sum.add(data[:8])
		sum.add(next.page)
		if !bytes.Equal(data[8:16], salts) || !sum.matches(data[16:]) || !visit(next) {
			return nil
		}
	}
}

// logSalts returns the salts of a log, which change whenever the log restarts. They are zero for a missing or
// empty log.
func logSalts(name string) (salts [8]byte) {
	if f, err := os.Open(name); err == nil {
		_, _ = f.ReadAt(salts[:], 16)
		_ = f.Close() // read-only
	}
	return salts
}

func ignoreEOF(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return nil
	}
	return err
}

// logChecksum is the running checksum of a log.
type logChecksum struct {
	order  binary.ByteOrder
	s0, s1 uint32
}

func (c *logChecksum) add(data []byte) {
	for ; len(data) >= 8; data = data[8:] {
		c.s0 += c.order.Uint32(data) + c.s1
		c.s1 += c.order.Uint32(data[4:]) + c.s0
	}
}

func (c *logChecksum) matches(stored []byte) bool {
	return c.s0 == binary.BigEndian.Uint32(stored) && c.s1 == binary.BigEndian.Uint32(stored[4:])
}
