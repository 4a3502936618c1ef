package sparemem

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

func check() error {
	if mode, _ := os.ReadFile("/proc/sys/vm/overcommit_memory"); strings.TrimSpace(string(mode)) == "2" {
		return errors.New("vm.overcommit_memory is 2, so lent memory would be denied to others")
	}
	for _, resource := range []int{unix.RLIMIT_AS, unix.RLIMIT_DATA} {
		var limit unix.Rlimit
		if err := unix.Getrlimit(resource, &limit); err == nil && limit.Cur != unix.RLIM_INFINITY {
			return errors.New("ulimit limits the memory of the process, and lent memory would count")
		}
	}
	page, err := mapRegion(os.Getpagesize())
	if err != nil {
		return err
	}
	defer unmapRegion(page)
	if err := lend(page); err != nil {
		return fmt.Errorf("the kernel refuses MADV_FREE: %w", err)
	}
	return nil
}

func mapRegion(size int) ([]byte, error) {
	region, err := unix.Mmap(-1, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS|unix.MAP_NORESERVE)
	if err != nil {
		return nil, fmt.Errorf("map %d bytes: %w", size, err)
	}
	_ = unix.Madvise(region, unix.MADV_HUGEPAGE) // small pages work too
	_ = unix.Madvise(region, unix.MADV_DONTDUMP)
	return region, nil
}

func unmapRegion(region []byte) { _ = unix.Munmap(region) }

func lend(memory []byte) error { return unix.Madvise(memory, unix.MADV_FREE) }

func resident(page []byte) bool {
	var state byte
	//nolint:gosec // the call writes one byte
	_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&page[0])), 1, uintptr(unsafe.Pointer(&state)))
	return errno != 0 || state&1 != 0
}

func discard(memory []byte) { _ = unix.Madvise(memory, unix.MADV_DONTNEED) }
