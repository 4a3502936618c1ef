package vfs

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

func TestPrefetchFillsThePageCacheUpToTheEndOfTheFile(t *testing.T) {
	const size = 1 << 20
	f, err := Disk{}.Create(filepath.Join(t.TempDir(), "file"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteDirect(Aligned(2*size), 0); err != nil {
		t.Fatal(err)
	}
	secondHalf, err := unix.Mmap(int(f.(*diskFile).f.Fd()), size, size, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Munmap(secondHalf) }()
	Prefetch(f, size, 2*size)
	cached := make([]byte, size/os.Getpagesize())
	_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&secondHalf[0])), size, uintptr(unsafe.Pointer(&cached[0])))
	if missing := bytes.Count(cached, []byte{0}); errno != 0 || missing > 0 {
		t.Errorf("%d pages are not cached: %v", missing, errno)
	}
}
