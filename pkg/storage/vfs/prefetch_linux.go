package vfs

import "golang.org/x/sys/unix"

// Prefetch reads a part of a file into the page cache, if it can. A later ReadAt names any error.
//
// It sends the bytes to /dev/null, which copies nothing. Unlike fadvise, that is a sequential read for the kernel, which then
// uses large pages and reads further ahead.
func Prefetch(f File, off int64, length int) {
	d, ok := f.(*diskFile)
	if !ok {
		return
	}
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
