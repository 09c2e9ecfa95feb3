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

// names returns a folder, and counts how often it is synchronised; refuse says
// what that comes to.
func names(t *testing.T, path string, refuse *error) (d *Dir, folder *int) {
	t.Helper()
	d, folder = New(path), new(int)
	d.syncFile = func(name string) error {
		if name == path {
			*folder++
			return *refuse
		}
		return SyncFile(name)
	}
	t.Cleanup(func() {
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	})
	return d, folder
}

func mustAppend(t *testing.T, d *Dir, segment int64) {
	t.Helper()
	if err := d.Append(Place{Segment: segment}, []byte{1}); err != nil {
		t.Fatal(err)
	}
}

// The name of each segment is brought to the disk once, whoever gave it, and again
// where that failed.
func TestNamesAreSynchronised(t *testing.T) {
	path := filepath.Join(t.TempDir(), "payloads")
	var refuse error
	first, _ := names(t, path, &refuse)
	mustAppend(t, first, 1)
	other, folder := names(t, path, &refuse) // it appends nothing: a crash came, or another process did
	for _, step := range []struct {
		segment int64
		refuse  error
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
		refuse = step.refuse
		if err := other.Sync(step.segment); !errors.Is(err, step.refuse) || *folder != step.want {
			t.Fatalf("sync of segment %d: %v, and %d of the folder, want %v and %d", step.segment, err, *folder, step.refuse, step.want)
		}
	}
}

// Nobody is told that names are on the disk while somebody else still brings them
// there, and perhaps cannot.
func TestNamesAreWaitedFor(t *testing.T) {
	path := filepath.Join(t.TempDir(), "payloads")
	begun, refused := make(chan bool), make(chan error)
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
		return <-refused
	}
	results := make(chan error, 2)
	for range 2 {
		go func() { results <- d.Sync(1) }()
	}
	for range 2 { // each tries for itself: the first did not bring them there
		<-begun
		if len(results) == 2 {
			t.Fatal("both have ended")
		}
		refused <- fs.ErrInvalid
		if err := <-results; !errors.Is(err, fs.ErrInvalid) {
			t.Fatalf("got %v, want %v", err, fs.ErrInvalid)
		}
	}
}

// The folder's own name is on the disk before the first append: so one that is
// missing was not taken by a loss of power.
func TestFolderIsNamedAtOnce(t *testing.T) {
	path := filepath.Join(t.TempDir(), "payloads")
	d := New(path)
	synced := ""
	d.syncFile = func(name string) error { synced = name; return fs.ErrInvalid }
	if err := d.Append(Place{Segment: 1}, []byte{1}); !errors.Is(err, fs.ErrInvalid) || synced != filepath.Dir(path) {
		t.Fatalf("append: %v, after %q was synchronised", err, synced)
	}
}

// A process that was killed may have created the folder and not fsynced its name.
func TestFolderOfAnotherIsNamed(t *testing.T) {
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

// The rest of the last block of a large append has none of the bytes of the append before it.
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
