package vfs

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"
)

// directFile is a second descriptor of a file, opened with O_DIRECT when it is first needed. The zero value is ready.
//
// Most readers use the first one, through the page cache. The kernel drops cached pages of what is written directly,
// before the write and after it, so a read that begins after a write has returned finds its bytes.
type directFile struct {
	mu      sync.Mutex
	f       *os.File
	refused bool // the file system cannot do it, or needs a larger alignment
}

// write returns done false, having written nothing, if direct I/O is not possible.
func (d *directFile) write(of *os.File, p []byte, off int64) (n int, err error, done bool) { //nolint:revive // done says whether err counts
	f := d.fileFor(of, p, off)
	if f == nil {
		return 0, nil, false
	}
	n, err = f.WriteAt(p, off)
	if n == 0 && errors.Is(err, unix.EINVAL) {
		d.mu.Lock()
		d.refused = true
		d.mu.Unlock()
		return 0, nil, false
	}
	return n, err, true
}

// read returns how many bytes it could read directly.
func (d *directFile) read(of *os.File, p []byte, off int64) int {
	f := d.fileFor(of, p, off)
	if f == nil {
		return 0
	}
	n, _ := f.ReadAt(p, off)
	return n
}

// fileFor returns the direct descriptor, or nil if this transfer cannot use it.
func (d *directFile) fileFor(of *os.File, p []byte, off int64) *os.File {
	if len(p) == 0 || len(p)%DirectAlign != 0 || off%DirectAlign != 0 ||
		uintptr(unsafe.Pointer(unsafe.SliceData(p)))%DirectAlign != 0 {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.f == nil && !d.refused {
		var err error // reopen by descriptor, because the file may have been renamed
		d.f, err = os.OpenFile(fmt.Sprintf("/proc/self/fd/%d", of.Fd()), os.O_RDWR|unix.O_DIRECT, 0)
		d.refused = err != nil
	}
	if d.refused {
		return nil
	}
	return d.f
}

func (d *directFile) close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.f == nil {
		return nil
	}
	return d.f.Close()
}
