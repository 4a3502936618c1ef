package vfs

import (
	"errors"
	"io"
	"io/fs"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// Whatever the system calls it when it cannot give back what was written, it has one name; what passes has not.
func TestUnreadableHasOneName(t *testing.T) {
	for _, errno := range []syscall.Errno{syscall.EIO, syscall.EUCLEAN, syscall.EBADMSG, syscall.ENODATA, syscall.EILSEQ} {
		if err := unreadable(&fs.PathError{Op: "read", Path: "f", Err: errno}); !errors.Is(err, ErrUnreadable) ||
			!errors.Is(err, errno) {
			t.Errorf("%v", err)
		}
	}
	for _, err := range []error{nil, io.EOF, syscall.EMFILE, syscall.ENOENT, syscall.EACCES} {
		if got := unreadable(err); got != err {
			t.Errorf("%v is %v", err, got)
		}
	}
}

// File systems that pass on what another one says may name a size for fast transfers that is not that of a block: df does not
// multiply with it either.
func TestFreeSpaceCountsBlocks(t *testing.T) {
	for _, s := range []unix.Statfs_t{{Bavail: 10, Bsize: 1 << 20, Frsize: 4096}, {Bavail: 10, Bsize: 4096}} {
		if got := available(&s); got != 40960 {
			t.Errorf("%d blocks of %d, transfers of %d: %d bytes", s.Bavail, s.Frsize, s.Bsize, got)
		}
	}
}
