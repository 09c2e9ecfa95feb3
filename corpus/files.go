package corpus

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
)

// file is the corpus file that a Writer is writing to.
type file struct {
	encoder
	osFile *os.File
	buffer *bufio.Writer
}

// rotatedPath returns the path of the file that is i rotations old.
func (o Options) rotatedPath(i int) string {
	if i == 0 {
		return o.Path
	}
	return fmt.Sprintf("%s.%d", o.Path, i)
}

// createFile rotates the existing files, creates o.Path and writes its header.
func (o Options) createFile() (*file, error) {
	if err := o.rotate(); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(o.Path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	out := &file{osFile: f, buffer: bufio.NewWriterSize(f, bufferSize)}
	out.w = out.buffer
	if err := errors.Join(out.writeHeader(), out.buffer.Flush()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return out, nil
}

// close writes the end mark, flushes the buffer and closes the file. It closes the file even if a write fails.
func (f *file) close() error {
	return errors.Join(f.writeEndMark(), f.buffer.Flush(), f.osFile.Close())
}

// rotate renames FILE (o.Path) to FILE.1, FILE.1 to FILE.2 and so on, up to the first file that does not exist.
// If all o.Files files exist, it first removes the oldest.
func (o Options) rotate() error {
	firstFree := 0
	for ; firstFree < o.Files; firstFree++ {
		if err := checkCorpus(o.rotatedPath(firstFree)); errors.Is(err, fs.ErrNotExist) {
			break
		} else if err != nil {
			return err
		}
	}
	if firstFree == o.Files {
		firstFree--
		if err := os.Remove(o.rotatedPath(firstFree)); err != nil {
			return err
		}
	}
	for ; firstFree > 0; firstFree-- {
		if err := os.Rename(o.rotatedPath(firstFree-1), o.rotatedPath(firstFree)); err != nil {
			return err
		}
	}
	return nil
}

// checkCorpus returns an error if the file at path is not a corpus. Such a file must not be renamed or
// removed. An empty file counts as a corpus whose Writer was killed before it wrote the header.
func checkCorpus(path string) error {
	if info, err := os.Lstat(path); err != nil {
		return err
	} else if !info.Mode().IsRegular() {
		return fmt.Errorf("%s is no regular file", path)
	} else if info.Size() == 0 {
		return nil
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := newDecoder(f).readHeader(); err != nil && !errors.Is(err, errTruncated) {
		return fmt.Errorf("%s is there and is no recording of this version: %w", path, err)
	}
	return nil
}

// repair truncates the file of a killed Writer after its last complete record, and appends the end mark.
// It does not change a file that is complete, or damaged in another way.
func repair(path string) error {
	if err := checkCorpus(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	d := newDecoder(f)
	err = d.readHeader()
	for err == nil {
		_, err = d.next()
	}
	if !errors.Is(err, errTruncated) || d.validEnd == 0 {
		return f.Close()
	}
	e := encoder{w: f, sum: d.validSum}
	if err = f.Truncate(d.validEnd); err == nil {
		_, err = f.Seek(d.validEnd, io.SeekStart)
	}
	if err == nil {
		err = e.writeEndMark()
	}
	return errors.Join(err, f.Close())
}
