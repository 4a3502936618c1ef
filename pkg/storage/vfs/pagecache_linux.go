package vfs

import (
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

var _ PageCache = (*diskFile)(nil)

// Cached maps the page without touching it. A read with RWF_NOWAIT would tell the same, but would start the kernel's read-ahead.
func (d *diskFile) Cached(off int64) bool {
	page, err := unix.MmapPtr(int(d.f.Fd()), off-off%int64(os.Getpagesize()), nil, 1, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return true
	}
	defer func() { _ = unix.MunmapPtr(page, 1) }()
	var resident byte
	_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(page), 1, uintptr(unsafe.Pointer(&resident)))
	return errno != 0 || resident&1 != 0
}

func (d *diskFile) Prefetch(extents ...Extent) {
	if len(extents) == 1 {
		d.stream(extents[0].From, extents[0].Len())
		return
	}
	for _, e := range extents {
		_ = unix.Fadvise(int(d.f.Fd()), e.From, e.To-e.From, unix.FADV_WILLNEED)
	}
	var last [1]byte
	for _, e := range extents {
		if _, err := d.f.ReadAt(last[:], e.To-1); err != nil {
			return
		}
	}
}

// stream sends bytes to /dev/null, which copies nothing. Unlike fadvise, that is a sequential read for the kernel, which then
// uses large pages and reads further ahead.
func (d *diskFile) stream(off int64, length int) {
	null, err := unix.Open("/dev/null", unix.O_WRONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return
	}
	defer func() { _ = unix.Close(null) }()
	var stat unix.Stat_t
	if unix.Fstat(null, &stat) != nil || stat.Mode&unix.S_IFMT != unix.S_IFCHR { // messages must not end up in a file of that name
		return
	}
	for length > 0 {
		n, err := unix.Sendfile(null, int(d.f.Fd()), &off, length)
		if err != nil || n == 0 {
			return
		}
		length -= n
	}
}
