package main

import (
	"archive/tar"
	"archive/zip"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// A release is the content of one archive.
type release struct {
	name    string    // name of the archive, without extension, and of its top-level directory
	modTime time.Time // time of the commit, given to all files so that a rebuild has the same checksum
	files   []file
}

type file struct {
	name    string
	mode    fs.FileMode
	content []byte
}

func (r *release) addFile(path string, mode fs.FileMode) error {
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	r.files = append(r.files, file{filepath.Base(path), mode, content})
	return nil
}

func (r *release) writeTar(w io.Writer) error {
	compressed := gzip.NewWriter(w)
	archive := tar.NewWriter(compressed)
	for _, f := range r.files {
		header := &tar.Header{
			Name: r.name + "/" + f.name, Mode: int64(f.mode), Size: int64(len(f.content)), ModTime: r.modTime,
		}
		if err := archive.WriteHeader(header); err != nil {
			return err
		}
		if _, err := archive.Write(f.content); err != nil {
			return err
		}
	}
	return errors.Join(archive.Close(), compressed.Close())
}

func (r *release) writeZip(w io.Writer) error {
	archive := zip.NewWriter(w)
	for _, f := range r.files {
		header := &zip.FileHeader{Name: r.name + "/" + f.name, Method: zip.Deflate, Modified: r.modTime}
		header.SetMode(f.mode)
		entry, err := archive.CreateHeader(header)
		if err != nil {
			return err
		}
		if _, err := entry.Write(f.content); err != nil {
			return err
		}
	}
	return archive.Close()
}
