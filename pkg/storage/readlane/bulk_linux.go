package readlane

import (
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// newPoll returns a function that waits until Go's poller has run, or nil if the process has no descriptor left. One goroutine
// may call it at a time.
func newPoll() func() {
	fd, err := unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	if err != nil {
		return nil
	}
	raw, err := os.NewFile(uintptr(fd), "eventfd").SyscallConn()
	if err != nil {
		return nil
	}
	signalled := false
	// Each write is a new edge for the poller, so the counter, which has 64 bits, is never read.
	signalOnce := func(fd uintptr) (done bool) {
		if signalled {
			return true
		}
		signalled = true
		one := uint64(1)
		_, _, errno := unix.RawSyscall(unix.SYS_WRITE, fd, uintptr(unsafe.Pointer(&one)), 8)
		return errno != 0
	}
	return func() {
		signalled = false
		_ = raw.Read(signalOnce) // after an error the job just goes on
	}
}
