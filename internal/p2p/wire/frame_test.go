package wire

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"runtime"
	"strings"
	"testing"
)

// Any input is either read as frames or refused, and each frame is as long as its length prefix says.
func FuzzReadFrame(f *testing.F) {
	f.Add([]byte{3, 1, 2, 3, 0, 1})
	f.Add(bytes.Repeat([]byte{0xff}, 12))
	f.Fuzz(func(t *testing.T, b []byte) {
		const limit = 64
		source := bytes.NewReader(b)
		r := bufio.NewReader(source)
		for total := 0; ; {
			frame, err := ReadFrame(r, limit)
			if errors.Is(err, io.EOF) && total != len(b) {
				t.Fatalf("the end came after %d of %d bytes", total, len(b))
			}
			if err != nil {
				return
			}
			if len(frame) > limit {
				t.Fatalf("%d bytes", len(frame))
			}
			if want, _ := binary.Uvarint(b[total:]); uint64(len(frame)) != want {
				t.Fatalf("a frame of %d bytes has the length prefix %d", len(frame), want)
			}
			total = len(b) - source.Len() - r.Buffered()
		}
	})
}

func TestReadFrameRefuses(t *testing.T) {
	for _, tt := range []struct{ name, bytes, want string }{
		{"too long", "\x80\x80\x80\x80\x10", "frame of 4294967296 bytes, at most 100"},
		{"longest", "\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01", "frame of 18446744073709551615 bytes"},
		{"past 64 bits", "\xff\xff\xff\xff\xff\xff\xff\xff\xff\x02", "past 64 bits"},
		{"without end", strings.Repeat("\xff", 20), "past 64 bits"},
		{"cut length", "\x80", "length of a frame"},
		{"cut frame", "\x05abc", "frame of 5 bytes ends after 3"},
		{"no frame", "\x05", "frame of 5 bytes ends after 0"},
	} {
		_, err := ReadFrame(bufio.NewReader(strings.NewReader(tt.bytes)), 100)
		if !errors.Is(err, ErrMalformed) || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q", tt.name, err, tt.want)
		}
	}
}

func TestLengthPrefixAloneReservesLittleMemory(t *testing.T) {
	r := bufio.NewReader(strings.NewReader("\x80\x80\x80\x80\x04" + strings.Repeat("x", 5000)))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := ReadFrame(r, math.MaxInt32)
	runtime.ReadMemStats(&after)
	if !errors.Is(err, ErrMalformed) {
		t.Errorf("read what is not there: %v", err)
	}
	if n := after.TotalAlloc - before.TotalAlloc; n > 10<<20 { // allows for other goroutines' allocations
		t.Errorf("%d bytes allocated for 5000 that came of 1 GiB", n)
	}
}
