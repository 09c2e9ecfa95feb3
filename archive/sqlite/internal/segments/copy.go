package segments

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
)

// copyChunkBytes is how much Copy copies between two checks of its context.
const copyChunkBytes = 8 << 20

// Copy copies a segment, up to the offset end, from d to another Dir, to. That Dir's folder must exist, and must not
// have the segment yet. Copy fsyncs the new file. It returns false if d does not have the segment. progress is called
// with the size of each copied chunk.
func (d *Dir) Copy(
	ctx context.Context, to *Dir, segment, end int64, progress func(bytes int64),
) (found bool, err error) {
	in, err := openFile(d.segmentPath(segment), os.O_RDONLY)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("segments: copy: %w", err)
	}
	defer func() { _ = in.Close() }() // read only: nothing to lose
	out, err := openFile(to.segmentPath(segment), os.O_WRONLY|os.O_CREATE|os.O_EXCL)
	if err != nil {
		return true, fmt.Errorf("segments: copy: %w", err)
	}
	for left := end; left > 0 && err == nil; {
		var n int64
		n, err = io.CopyN(out, in, min(left, copyChunkBytes))
		left -= n
		progress(n)
		if err == nil {
			err = ctx.Err()
		}
	}
	if errors.Is(err, io.EOF) {
		// The segment is shorter than end. Pad the copy with zeros, so the missing payloads still read as damaged.
		err = truncate(out.Name(), end)
	}
	if err == nil {
		err = fsync(out)
	}
	if err = errors.Join(err, out.Close()); err != nil {
		return true, fmt.Errorf("segments: copy: %w", err)
	}
	return true, nil
}

// Sizes returns the length of each segment in bytes, by its number.
func (d *Dir) Sizes() (map[int64]int64, error) {
	numbers, err := d.Segments()
	if err != nil {
		return nil, err
	}
	sizes := make(map[int64]int64, len(numbers))
	for _, n := range numbers {
		info, err := os.Stat(d.segmentPath(n))
		if err != nil {
			return nil, fmt.Errorf("segments: list sizes: %w", err)
		}
		sizes[n] = info.Size()
	}
	return sizes, nil
}
