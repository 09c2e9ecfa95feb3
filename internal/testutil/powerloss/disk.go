package powerloss

import (
	"errors"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// Operations on files.
const (
	Create   = "create" // opens the file if it exists
	Open     = "open"
	Mkdir    = "mkdir"
	Read     = "read"
	Write    = "write"
	Truncate = "truncate"
	Sync     = "sync" // of a folder too
	Remove   = "remove"

	failedSync = "failed sync"
)

// sector is the least that a disk writes as a whole, in bytes.
const sector = 512

// event is an operation that was begun.
type event struct {
	op, name string // name is relative to the disk
	offset   int64  // new length, of Truncate; seed of what is lost, of failedSync
	data     []byte
}

// Disk is a folder of which everything that happens to files is written down.
type Disk struct {
	Dir string

	mu    sync.Mutex
	log   []event
	fault Fault
	left  int // operations until the fault strikes; 0 or less: it has
}

// disks are all that are in use, by folder.
var disks sync.Map

// New returns an empty disk that ends with t.
func New(t testing.TB) *Disk {
	t.Helper()
	register.Do(registerVFS)
	memory := "/dev/shm" // of Linux
	if _, err := os.Stat(memory); err != nil {
		memory = ""
	}
	dir, err := os.MkdirTemp(memory, "msgpath-disk-")
	if err != nil {
		t.Fatal(err)
	}
	// SQLite resolves links in the names of its files, and the temporary directory of macOS is behind one.
	if dir, err = filepath.EvalSymlinks(dir); err != nil {
		t.Fatal(err)
	}
	d := &Disk{Dir: dir}
	disks.Store(dir, d)
	t.Cleanup(d.Close)
	return d
}

// Close removes the disk. Its files must be closed. A second Close does nothing.
func (d *Disk) Close() {
	disks.Delete(d.Dir)
	_ = os.RemoveAll(d.Dir) // what is left is in the folder for temporary files
	d.mu.Lock()
	defer d.mu.Unlock()
	d.log = nil // the test may have many disks
}

// find returns the disk that has a file, and the file's name there; nil: none has.
func find(file string) (d *Disk, name string) {
	disks.Range(func(dir, disk any) bool {
		if rel, err := filepath.Rel(dir.(string), file); err == nil && !strings.HasPrefix(rel, "..") {
			d, name = disk.(*Disk), rel
		}
		return d == nil
	})
	return d, name
}

// Len returns the number of operations so far.
func (d *Disk) Len() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.log)
}

// Fault is a way in which operations fail.
type Fault struct {
	Name  string
	err   error
	hits  []string // operations
	half  bool     // half of the data is written
	times int      // operations that fail, one after the other
}

// Faults are the ways in which operations fail.
var Faults = []Fault{
	{Name: "error", err: syscall.EIO, hits: []string{Create, Open, Mkdir, Read, Write, Truncate, Sync, Remove}, times: 1},
	{Name: "short write", err: syscall.ENOSPC, hits: []string{Write}, half: true, times: 1},
	{Name: "disk full", err: syscall.ENOSPC, hits: []string{Mkdir, Write}, times: 3},
	{Name: "no file descriptor", err: syscall.EMFILE, hits: []string{Create, Open}, times: 3},
}

// Fail lets the n-th operation from now fail that f can hit. n is 1 or more.
func (d *Disk) Fail(f Fault, n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fault, d.left = f, n
}

// Failed returns whether the operation that Fail has chosen was reached.
func (d *Disk) Failed() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.left <= 0
}

// do notes an operation that is about to begin. After an error, only the first n bytes of data are
// to be written.
func (d *Disk) do(op, name string, offset int64, data []byte) (n int, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if slices.Contains(d.fault.hits, op) {
		if d.left--; d.left <= 0 && d.left > -d.fault.times {
			err = d.fault.err
			if d.fault.half {
				n = len(data) / 2
			}
			data = data[:n]
		}
	}
	switch {
	case op == Read, op == Open, err != nil && op != Sync && n == 0:
		return n, err
	case err != nil && op == Sync:
		op, offset = failedSync, int64(len(d.log))
	}
	d.log = append(d.log, event{op, name, offset, slices.Clone(data)})
	return n, err
}

// failedSyncs returns how many fsyncs of a file have failed.
func (d *Disk) failedSyncs(name string) (n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, e := range d.log {
		if e.op == failedSync && e.name == name {
			n++
		}
	}
	return n
}

// syncFolder notes that SQLite fsyncs the disk's folder. It ignores an error of that, so there is none:
// a file system that has saved a file usually has its name too.
func (d *Disk) syncFolder() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.log = append(d.log, event{op: Sync, name: "."})
}

// File notes an operation of package os that is about to begin. Its error takes the operation's place.
func File(op, file string, offset int64, data []byte) error {
	d, name := find(file)
	if d == nil {
		return nil
	}
	n, err := d.do(op, name, offset, data)
	if err != nil && op == Sync {
		d.mu.Lock()
		defer d.mu.Unlock()
		if after, _, _ := replay(d.log); !after[name].folder {
			err = errors.Join(err, os.WriteFile(file, after[name].data, 0o644)) // what the next reader sees
		}
	}
	if err != nil && n > 0 {
		f, openErr := os.OpenFile(file, os.O_WRONLY, 0)
		if openErr != nil {
			return errors.Join(err, openErr)
		}
		_, writeErr := f.WriteAt(data[:n], offset)
		err = errors.Join(err, writeErr, f.Close())
	}
	return err
}

// node is a file or a folder.
type node struct {
	folder  bool
	data    []byte  // on the disk
	pending []event // since the last fsync
}

// link gives a node a name, or with nil takes the name away.
type link struct {
	name string
	node *node
}

// replay returns the files that a program sees after some operations, and those that it finds after a
// loss of power, except for the changes of links, of which it may find some.
func replay(log []event) (seen, saved map[string]*node, links []link) {
	seen, saved = map[string]*node{".": {folder: true}}, make(map[string]*node)
	for _, e := range log {
		switch n := seen[e.name]; {
		case n == nil && (e.op == Create || e.op == Mkdir):
			seen[e.name] = &node{folder: e.op == Mkdir}
			links = append(links, link{e.name, seen[e.name]})
		case n == nil, e.op == Create, e.op == Mkdir:
		case e.op == Remove:
			delete(seen, e.name)
			links = append(links, link{e.name, nil})
		case e.op == Sync && n.folder:
			links = slices.DeleteFunc(links, func(l link) bool {
				if filepath.Dir(l.name) != e.name {
					return false
				}
				saved[l.name] = l.node
				return true
			})
		case e.op == Sync:
			n.settle(nil)
		case e.op == failedSync:
			n.settle(rand.New(rand.NewPCG(uint64(e.offset), 1)))
		default:
			n.pending = append(n.pending, e)
		}
	}
	return seen, saved, links
}

// Lose returns a new disk with the files that are left if the power is lost after a number of
// operations. The new disk may lose power too.
func (d *Disk) Lose(t testing.TB, r *rand.Rand, operations int) *Disk {
	t.Helper()
	d.mu.Lock()
	_, saved, links := replay(d.log[:operations])
	d.mu.Unlock()
	for _, l := range links {
		if r.IntN(2) == 0 {
			saved[l.name] = l.node
		}
	}
	left := New(t)
	for _, name := range slices.Sorted(maps.Keys(saved)) { // folders come before their files
		n, folder := saved[name], filepath.Dir(name)
		if n == nil || folder != "." && saved[folder] == nil {
			continue
		}
		n.settle(r)
		path, created := filepath.Join(left.Dir, name), Create
		var err error
		if n.folder {
			created, err = Mkdir, os.Mkdir(path, 0o755)
		} else {
			err = os.WriteFile(path, n.data, 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
		left.log = append(left.log, event{op: created, name: name}, event{op: Write, name: name, data: n.data},
			event{op: Sync, name: name}, event{op: Sync, name: folder})
	}
	return left
}

// settle moves the pending changes to the disk: all of them, or with r a random part.
func (n *node) settle(r *rand.Rand) {
	for _, e := range n.pending {
		if r != nil {
			switch r.IntN(3) {
			case 0:
				continue
			case 1:
				if end := e.offset + int64(r.IntN(len(e.data)+1)); e.op == Write {
					e.data = e.data[:max(end/sector*sector-e.offset, 0)]
				}
			}
		}
		if e.op == Truncate && int64(len(n.data)) > e.offset {
			n.data = n.data[:e.offset]
		}
		if grow := int(e.offset) + len(e.data) - len(n.data); grow > 0 {
			n.data = append(n.data, make([]byte, grow)...)
		}
		copy(n.data[e.offset:], e.data)
	}
	n.pending = nil
}
