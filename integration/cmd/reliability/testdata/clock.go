// This file and clock_amd64.s are laid over a daemon's main package. They add the seconds in CLOCK_OFFSET_FILE to the wall clock.
// Linux's time namespaces shift only the monotonic clock, and Go calls no C library that could be replaced.

package main

import (
	"os"
	"syscall"
)

var (
	clockOffset      *byte
	realClockGettime uintptr
)

func hookClock()

func init() {
	fd, err := syscall.Open(os.Getenv("CLOCK_OFFSET_FILE"), syscall.O_RDONLY, 0)
	if err != nil {
		return
	}
	shared, err := syscall.Mmap(fd, 0, 8, syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		panic(err)
	}
	clockOffset = &shared[0]
	hookClock()
}
