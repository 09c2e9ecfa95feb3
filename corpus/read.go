package corpus

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"iter"
	"strings"
	"time"
)

// errTruncated is wrapped by the error for a file that ends too early.
var errTruncated = errors.New("truncated")

// Read returns the records of the corpus file in r, in the order of arrival. It stops after the first error.
// The error contains the argument name, the record's number (counted from 1) and its offset, and says whether the
// file is truncated, corrupt or not a corpus. A file without its final end mark counts as truncated. An error from r
// is wrapped. The iterator can be used once, and the bytes of its records belong to the caller.
func Read(r io.Reader, name string) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		d := newDecoder(r)
		err := d.readHeader()
		for err == nil {
			var record Record
			if record, err = d.next(); err == nil && !yield(record, nil) {
				return
			}
		}
		if err != io.EOF {
			yield(Record{}, fmt.Errorf("corpus: read %s: %w", name, err))
		}
	}
}

// decoder reads one file.
type decoder struct {
	r      *bufio.Reader
	offset int64  // position of the next byte in the file
	sum    uint32 // CRC-32C of all bytes so far, except the checksums

	records  int    // number of records read so far
	validEnd int64  // offset after the last valid record, or after the header; 0 until the header is read
	validSum uint32 // the value of sum at validEnd
}

func newDecoder(r io.Reader) *decoder { return &decoder{r: bufio.NewReaderSize(r, bufferSize)} }

// readHeader reads the header and checks its magic text and version.
func (d *decoder) readHeader() error {
	head := make([]byte, len(header))
	n, err := d.read(head)
	got := string(head[:n])
	switch {
	case err == nil && got == header:
		d.validEnd, d.validSum = d.offset, d.sum
		return nil
	case err == nil && strings.HasPrefix(got, magic):
		return fmt.Errorf("offset 0x0: it has version %.1q: this program reads version %.1q", got[len(magic):], version)
	case err == nil || !strings.HasPrefix(header, got):
		return fmt.Errorf("offset 0x0: not a corpus: it begins with %q", got)
	}
	return fmt.Errorf("offset 0x0: header: %w", asTruncated(err, len(head), n))
}

// next reads one record. It returns io.EOF when it has read the end mark and nothing follows.
func (d *decoder) next() (r Record, err error) {
	start := d.offset
	defer func() {
		if err != nil && err != io.EOF {
			err = fmt.Errorf("record %d at offset %#x: %w", d.records+1, start, err)
		}
	}()
	size, err := d.readLength()
	if err != nil {
		return Record{}, err
	}
	body := make([]byte, size)
	if n, err := d.read(body); err != nil {
		return Record{}, asTruncated(err, size, n)
	}
	sum := d.sum
	checksum := make([]byte, checksumSize)
	if n, err := d.read(checksum); err != nil {
		return Record{}, fmt.Errorf("checksum: %w", asTruncated(err, checksumSize, n))
	}
	d.sum = sum // undo what read added: the checksum's own bytes are not part of the sum
	if got := binary.LittleEndian.Uint32(checksum); got != sum {
		return Record{}, fmt.Errorf("corrupt: its checksum is %08x, its bytes have %08x", got, sum)
	}
	if size == 0 { // the end mark
		if _, err := d.r.Peek(1); err != nil {
			return Record{}, err
		}
		return Record{}, fmt.Errorf("it is the end mark, and more bytes follow at offset %#x", d.offset)
	}

	if len(body) <= arrivalSize {
		return Record{}, fmt.Errorf("malformed: a body of %d bytes holds no arrival and topic", len(body))
	}
	arrival := int64(binary.BigEndian.Uint64(body))
	rest := body[arrivalSize:]
	topicLen, n := binary.Uvarint(rest)
	if n <= 0 || topicLen > uint64(len(rest)-n) {
		return Record{}, fmt.Errorf("malformed: its topic is longer than its body of %d bytes", len(body))
	}
	rest = rest[n:]
	d.records++
	d.validEnd, d.validSum = d.offset, d.sum
	return Record{At: time.Unix(0, arrival), Topic: string(rest[:topicLen]), Message: rest[topicLen:]}, nil
}

// readLength reads the varint that begins a record: the size of its body.
func (d *decoder) readLength() (int, error) {
	var raw [binary.MaxVarintLen64]byte
	for i := range raw {
		if _, err := d.read(raw[i : i+1]); err != nil {
			if i == 0 && errors.Is(err, io.EOF) {
				return 0, fmt.Errorf("%w: neither a record nor the end mark: the file was cut, or is still being written", errTruncated)
			}
			return 0, fmt.Errorf("length: %w", asTruncated(err, i+1, i))
		}
		if raw[i] < 0x80 {
			break
		}
	}
	size, n := binary.Uvarint(raw[:])
	if n <= 0 || size > MaxRecord {
		return 0, fmt.Errorf("corrupt: its length is over %d bytes, the maximum", MaxRecord)
	}
	return int(size), nil
}

// read fills p and updates d.offset and d.sum. If the file ends first, it returns io.EOF or io.ErrUnexpectedEOF.
func (d *decoder) read(p []byte) (n int, err error) {
	n, err = io.ReadFull(d.r, p)
	d.offset += int64(n)
	d.sum = crc32.Update(d.sum, castagnoli, p[:n])
	return n, err
}

// asTruncated turns an end-of-file error into one that wraps errTruncated. It returns other errors unchanged.
func asTruncated(err error, want, have int) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: want %d bytes, have %d", errTruncated, want, have)
	}
	return err
}
