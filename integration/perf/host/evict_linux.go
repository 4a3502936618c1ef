package host

import (
	"os"

	"golang.org/x/sys/unix"
)

// Evict takes the pages of a file out of the page cache, as far as they are written.
func Evict(f *os.File) error { return unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) }
