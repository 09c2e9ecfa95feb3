package powerloss

import (
	"errors"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// Methods of SQLite's files, as they are compiled to Go. Addresses are uintptr, also those of functions.
type (
	openMethod     = func(tls *libc.TLS, vfs, name, file uintptr, flags int32, out uintptr) int32
	deleteMethod   = func(tls *libc.TLS, vfs, name uintptr, syncFolder int32) int32
	dataMethod     = func(tls *libc.TLS, file, data uintptr, length int32, offset int64) int32
	truncateMethod = func(tls *libc.TLS, file uintptr, length int64) int32
	syncMethod     = func(tls *libc.TLS, file uintptr, flags int32) int32
	closeMethod    = func(tls *libc.TLS, file uintptr) int32
)

// opened is an open file of a disk.
type opened struct {
	disk       *Disk
	name       string
	real       *lib.Tsqlite3_io_methods
	syncFolder bool // with the next fsync
	failures   int  // failed fsyncs of the file that this opening was told of, whoever called them
}

var (
	register sync.Once
	real     *lib.Tsqlite3_vfs // SQLite's own

	files  sync.Map // *opened by address
	tables sync.Map // addresses of tables with our methods, by those of the real ones
)

// at returns what is at an address of SQLite's.
func at[T any](address uintptr) *T { return *(**T)(unsafe.Pointer(&address)) }

// clone returns a copy in SQLite's memory, which is never freed, and its address.
func clone[T any](tls *libc.TLS, of *T) (*T, uintptr) {
	address := libc.Xmalloc(tls, libc.Tsize_t(unsafe.Sizeof(*of)))
	if address == 0 {
		panic("powerloss: no memory")
	}
	*at[T](address) = *of
	return at[T](address), address
}

// method returns a field of SQLite's as the function that it is the address of.
func method[F any](field *uintptr) *F { return (*F)(unsafe.Pointer(field)) }

// registerVFS makes SQLite open all files through openFile.
func registerVFS() {
	tls := libc.NewTLS()
	defer tls.Close()
	real = at[lib.Tsqlite3_vfs](lib.Xsqlite3_vfs_find(tls, 0))
	name, err := libc.CString("powerloss")
	if err != nil {
		panic(err)
	}
	ours, address := clone(tls, real)
	ours.FzName, ours.FpNext = name, 0
	*method[openMethod](&ours.FxOpen) = openFile
	*method[deleteMethod](&ours.FxDelete) = deleteFile
	if code := lib.Xsqlite3_vfs_register(tls, address, 1); code != lib.SQLITE_OK {
		panic("powerloss: SQLite refuses its files")
	}
}

// code returns SQLite's code for a failed operation.
func code(err error, usual int32) int32 {
	switch {
	case err == nil:
		return lib.SQLITE_OK
	case errors.Is(err, syscall.ENOSPC):
		return lib.SQLITE_FULL
	}
	return usual
}

func openFile(tls *libc.TLS, vfs, name, file uintptr, flags int32, out uintptr) int32 {
	o := new(opened)
	if name != 0 {
		o.disk, o.name = find(libc.GoString(name))
	}
	f := at[lib.Tsqlite3_file](file)
	if o.disk != nil {
		op := Open
		if flags&lib.SQLITE_OPEN_CREATE != 0 {
			op = Create
		}
		if _, err := o.disk.do(op, o.name, 0, nil); err != nil {
			f.FpMethods = 0
			return lib.SQLITE_CANTOPEN
		}
	}
	result := (*method[openMethod](&real.FxOpen))(tls, vfs, name, file, flags, out)
	if o.disk == nil || result != lib.SQLITE_OK || f.FpMethods == 0 {
		return result
	}
	o.real, o.failures = at[lib.Tsqlite3_io_methods](f.FpMethods), o.disk.failedSyncs(o.name)
	const logs = lib.SQLITE_OPEN_WAL | lib.SQLITE_OPEN_MAIN_JOURNAL | lib.SQLITE_OPEN_SUPER_JOURNAL
	o.syncFolder = flags&lib.SQLITE_OPEN_CREATE != 0 && flags&logs != 0 // as SQLite does it
	files.Store(file, o)

	ours, known := tables.Load(f.FpMethods)
	if !known {
		table, address := clone(tls, o.real)
		*method[closeMethod](&table.FxClose) = closeFile
		*method[dataMethod](&table.FxRead) = readFile
		*method[dataMethod](&table.FxWrite) = writeFile
		*method[truncateMethod](&table.FxTruncate) = truncateFile
		*method[syncMethod](&table.FxSync) = syncFile
		ours, _ = tables.LoadOrStore(f.FpMethods, address)
	}
	f.FpMethods = ours.(uintptr)
	return result
}

func deleteFile(tls *libc.TLS, vfs, name uintptr, syncFolder int32) int32 {
	if d, rel := find(libc.GoString(name)); d != nil {
		if _, err := d.do(Remove, rel, 0, nil); err != nil {
			return lib.SQLITE_IOERR_DELETE
		}
		if syncFolder != 0 {
			defer d.syncFolder()
		}
	}
	return (*method[deleteMethod](&real.FxDelete))(tls, vfs, name, syncFolder)
}

func opening(file uintptr) *opened {
	o, _ := files.Load(file)
	return o.(*opened)
}

func closeFile(tls *libc.TLS, file uintptr) int32 {
	o := opening(file)
	files.Delete(file)
	return (*method[closeMethod](&o.real.FxClose))(tls, file)
}

func readFile(tls *libc.TLS, file, data uintptr, length int32, offset int64) int32 {
	o := opening(file)
	if _, err := o.disk.do(Read, o.name, 0, nil); err != nil {
		return lib.SQLITE_IOERR_READ
	}
	return (*method[dataMethod](&o.real.FxRead))(tls, file, data, length, offset)
}

func writeFile(tls *libc.TLS, file, data uintptr, length int32, offset int64) int32 {
	o := opening(file)
	n, err := o.disk.do(Write, o.name, offset, unsafe.Slice(at[byte](data), length))
	if err == nil {
		n = int(length)
	}
	if n > 0 {
		if result := (*method[dataMethod](&o.real.FxWrite))(tls, file, data, int32(n), offset); result != lib.SQLITE_OK {
			return result
		}
	}
	return code(err, lib.SQLITE_IOERR_WRITE)
}

func truncateFile(tls *libc.TLS, file uintptr, length int64) int32 {
	o := opening(file)
	if _, err := o.disk.do(Truncate, o.name, length, nil); err != nil {
		return code(err, lib.SQLITE_IOERR_TRUNCATE)
	}
	return (*method[truncateMethod](&o.real.FxTruncate))(tls, file, length)
}

// syncFile fsyncs a file. It also fails if an fsync through another opening of the file has failed since the
// last call: Linux reports lost pages to everybody who had the file open.
func syncFile(_ *libc.TLS, file uintptr, _ int32) int32 {
	o := opening(file)
	_, err := o.disk.do(Sync, o.name, 0, nil)
	if err != nil {
		time.Sleep(time.Millisecond) // other connections go on before SQLite sees the error
	}
	if failures := o.disk.failedSyncs(o.name); err != nil || failures > o.failures {
		o.failures = failures
		return lib.SQLITE_IOERR_FSYNC
	}
	if o.syncFolder {
		o.syncFolder = false
		o.disk.syncFolder()
	}
	return lib.SQLITE_OK
}
