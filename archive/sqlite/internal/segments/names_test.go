package segments

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// dirCountingSyncs returns a Dir at path that counts the fsyncs of its folder. Each of these fsyncs returns *syncErr.
func dirCountingSyncs(t *testing.T, path string, syncErr *error) (d *Dir, folderSyncs *int) {
	t.Helper()
	d, folderSyncs = New(path), new(int)
	d.syncFile = func(name string) error {
		if name == path {
			*folderSyncs++
			return *syncErr
		}
		return SyncFile(name)
	}
	t.Cleanup(func() {
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	})
	return d, folderSyncs
}

func mustAppend(t *testing.T, d *Dir, segment int64) {
	t.Helper()
	if err := d.Append(Place{Segment: segment}, []byte{1}); err != nil {
		t.Fatal(err)
	}
}

// Sync fsyncs each segment's directory entry once, even if another Dir created it, and retries after a failure.
func TestSyncFsyncsDirectoryEntries(t *testing.T) {
	path := filepath.Join(t.TempDir(), "payloads")
	var syncErr error
	first, _ := dirCountingSyncs(t, path, &syncErr)
	mustAppend(t, first, 1)
	other, folderSyncs := dirCountingSyncs(t, path, &syncErr) // appends nothing, like a restarted or second process
	for _, step := range []struct {
		segment int64
		syncErr error
		want    int
	}{
		{1, fs.ErrInvalid, 1},
		{1, fs.ErrInvalid, 2},
		{1, nil, 3},
		{1, nil, 3},
		{2, nil, 4},
		{1, nil, 4},
		{2, nil, 4},
	} {
		mustAppend(t, first, step.segment)
		syncErr = step.syncErr
		if err := other.Sync(step.segment); !errors.Is(err, step.syncErr) || *folderSyncs != step.want {
			t.Fatalf("sync of segment %d: %v, and %d of the folder, want %v and %d",
				step.segment, err, *folderSyncs, step.syncErr, step.want)
		}
	}
}

// Sync must not report success while a concurrent Sync is still fsyncing the folder, since that fsync may fail.
func TestSyncWaitsForConcurrentFolderFsync(t *testing.T) {
	path := filepath.Join(t.TempDir(), "payloads")
	begun, syncErrs := make(chan bool), make(chan error)
	d := New(path)
	defer func() {
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	}()
	mustAppend(t, d, 1)
	d.syncFile = func(name string) error {
		if name != path {
			return nil
		}
		begun <- true
		return <-syncErrs
	}
	results := make(chan error, 2)
	for range 2 {
		go func() { results <- d.Sync(1) }()
	}
	for range 2 { // the first fsync fails, so the second Sync makes its own
		<-begun
		if len(results) == 2 {
			t.Fatal("both have ended")
		}
		syncErrs <- fs.ErrInvalid
		if err := <-results; !errors.Is(err, fs.ErrInvalid) {
			t.Fatalf("got %v, want %v", err, fs.ErrInvalid)
		}
	}
}

// The first Append fsyncs the new folder's parent, so a missing folder is never the result of a power loss.
func TestFirstAppendFsyncsParentFolder(t *testing.T) {
	path := filepath.Join(t.TempDir(), "payloads")
	d := New(path)
	synced := ""
	d.syncFile = func(name string) error { synced = name; return fs.ErrInvalid }
	if err := d.Append(Place{Segment: 1}, []byte{1}); !errors.Is(err, fs.ErrInvalid) || synced != filepath.Dir(path) {
		t.Fatalf("append: %v, after %q was synchronised", err, synced)
	}
}

// Sync also fsyncs the parent of an existing folder: the process that created it may have been killed before doing so.
func TestSyncFsyncsParentOfExistingFolder(t *testing.T) {
	path := filepath.Join(t.TempDir(), "payloads")
	if err := os.Mkdir(path, 0o755); err != nil {
		t.Fatal(err)
	}
	d := New(path)
	var synced []string
	d.syncFile = func(name string) error { synced = append(synced, name); return nil }
	mustAppend(t, d, 1)
	if err := errors.Join(d.Sync(1), d.Close()); err != nil {
		t.Fatal(err)
	}
	if want := []string{path, filepath.Dir(path)}; !slices.Equal(synced, want) {
		t.Errorf("%q were synchronised, want %q", synced, want)
	}
}

// A segment stays open until it was fsynced and a later one has begun.
func TestSyncClosesEarlierSegments(t *testing.T) {
	d := New(filepath.Join(t.TempDir(), "payloads"))
	defer func() {
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	}()
	for n, want := range []int{1, 2, 3} {
		mustAppend(t, d, int64(n+1))
		if len(d.files) != want {
			t.Errorf("%d are open after segment %d was begun, want %d", len(d.files), n+1, want)
		}
	}
	for n, want := range []int{2, 1, 1} {
		if err := d.Sync(int64(n + 1)); err != nil || len(d.files) != want {
			t.Errorf("%d are open after the fsync of segment %d (%v), want %d", len(d.files), n+1, err, want)
		}
	}
}

func TestCheck(t *testing.T) {
	d := New(filepath.Join(t.TempDir(), "payloads"))
	defer func() {
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	}()
	for _, segment := range []int64{0, 1} {
		if err := d.Check(segment); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("check of %d without a folder: %v", segment, err)
		}
	}
	mustAppend(t, d, 1)
	for segment, want := range []error{nil, nil, fs.ErrNotExist} {
		if err := d.Check(int64(segment)); !errors.Is(err, want) {
			t.Errorf("check of %d: %v, want %v", segment, err, want)
		}
	}
}

// A large append pads its last block with zeros, not with bytes that the previous append left in the buffer.
func TestPaddingIsZeros(t *testing.T) {
	path := filepath.Join(t.TempDir(), "payloads")
	d := New(path)
	defer func() {
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	}()
	for _, payload := range [][]byte{bytes.Repeat([]byte{1}, 2*DirectBytes), bytes.Repeat([]byte{2}, DirectBytes+1)} {
		if err := d.Append(Place{Segment: 1}, payload); err != nil {
			t.Fatal(err)
		}
	}
	if d.directFile == nil {
		t.Skip("the file system has no direct writes")
	}
	data, err := os.ReadFile(d.segmentPath(1))
	if err != nil {
		t.Fatal(err)
	}
	if padding := data[DirectBytes+1 : DirectBytes+Block]; !bytes.Equal(padding, make([]byte, Block-1)) {
		t.Errorf("the padding begins with %v", padding[:8])
	}
}
