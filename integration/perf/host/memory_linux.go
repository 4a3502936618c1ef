package host

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// OccupyMemory takes all but so many bytes of the machine's available memory, which is what the page cache could have had. It
// does so again and again, because a broker gives up its backlog cache in answer.
func OccupyMemory(leave int) (release func(), _ error) {
	var parts []func()
	release = func() {
		for _, releasePart := range parts {
			releasePart()
		}
	}
	for range 6 {
		part, err := occupyOnce(leave)
		if err != nil {
			release()
			return nil, err
		}
		parts = append(parts, part)
		time.Sleep(2 * time.Second)
	}
	return release, nil
}

func occupyOnce(leave int) (release func(), _ error) {
	info, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		return nil, err
	}
	available, err := bytesOf(string(info), "MemAvailable")
	swap, swapErr := bytesOf(string(info), "SwapTotal")
	if err != nil || swapErr != nil || available <= leave {
		return func() {}, errors.Join(err, swapErr)
	}
	memory, err := unix.Mmap(-1, 0, available-leave, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		return nil, fmt.Errorf("cannot occupy %d bytes of memory: %w", available-leave, err)
	}
	release = func() { _ = unix.Munmap(memory) }
	_ = unix.Madvise(memory, unix.MADV_HUGEPAGE) // a failure only costs time
	if swap > 0 {
		if err := unix.Mlock(memory); err != nil {
			release()
			return nil, fmt.Errorf("cannot keep memory out of the swap space; raise ulimit -l: %w", err)
		}
	}
	for at := 0; at < len(memory); at += os.Getpagesize() {
		memory[at] = 1
	}
	return release, nil
}

func bytesOf(meminfo, name string) (int, error) {
	_, rest, _ := strings.Cut(meminfo, name+":")
	var kibibytes int
	if _, err := fmt.Sscan(rest, &kibibytes); err != nil {
		return 0, fmt.Errorf("/proc/meminfo has no %s: %w", name, err)
	}
	return kibibytes << 10, nil
}
