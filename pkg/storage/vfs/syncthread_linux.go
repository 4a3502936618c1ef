//go:build (amd64 || arm64) && !race

package vfs

import (
	"os"
	"runtime"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The runtime promises to keep these two (go.dev/issue/67401).
//
//go:linkname entersyscallblock runtime.entersyscallblock
func entersyscallblock()

//go:linkname exitsyscall runtime.exitsyscall
func exitsyscall()

// syncThread is a goroutine that is, for the scheduler, in one system call for many jobs on end. So it needs no processor.
//
//	caller                                    thread
//	1 fills in job, signals requests
//	2 sleeps in Go's poller on answers        3 pwrite, fdatasync; fills in the results
//	                                          4 signals answers
//	5 reads the results
//
// The two eventfds also order the accesses to job.
type syncThread struct {
	requests int // blocking
	answers  int // non-blocking
	poller   *os.File
	raw      syscall.RawConn // of poller, which wraps answers
	exchange func(uintptr) bool
	asked    bool // exchange has signalled requests
	ended    chan struct{}
	job      syncJob
}

// syncJob holds no pointers, because the thread may not run write barriers.
type syncJob struct {
	stop                bool
	fd, data, size, off uintptr
	written             uintptr
	writeErr, syncErr   syscall.Errno
}

// startSyncThread returns nil if the process has no descriptors left.
func startSyncThread() *syncThread {
	t := &syncThread{ended: make(chan struct{})}
	var err error
	t.answers, err = unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	if err != nil {
		return nil
	}
	t.poller = os.NewFile(uintptr(t.answers), "eventfd")
	t.raw, err = t.poller.SyscallConn()
	if err == nil {
		err = t.poller.SetReadDeadline(time.Time{}) // fails if Go's poller has refused it
	}
	if err == nil {
		t.requests, err = unix.Eventfd(0, unix.EFD_CLOEXEC)
	}
	if err != nil {
		_ = t.poller.Close()
		return nil
	}
	t.exchange = func(uintptr) bool { // RawConn.Read resets the readiness before the first call, so that call must ask
		if t.asked {
			return eventfdCall(unix.SYS_READ, t.answers) == 0
		}
		t.asked = true
		_ = eventfdCall(unix.SYS_WRITE, t.requests)
		return false
	}
	go func() {
		defer close(t.ended)
		for t.serve() {
			runtime.Gosched() // only the scheduler turns a thread's CPU profiling on
		}
	}()
	return t
}

// writeAndSync reports false if the caller must make the ordinary calls: direct I/O is not possible, or the write was short.
func (t *syncThread) writeAndSync(d *diskFile, p []byte, off int64) (r syncErrors, done bool) {
	if t == nil {
		return r, false
	}
	f := d.direct.fileFor(d.f, p, off)
	if f == nil {
		return r, false
	}
	defer runtime.KeepAlive(p) // p is on the heap, which never moves: Syncer also passes it to an interface
	t.job = syncJob{fd: f.Fd(), data: uintptr(unsafe.Pointer(&p[0])), size: uintptr(len(p)), off: uintptr(off)}
	t.asked = false
	if err := t.raw.Read(t.exchange); err != nil {
		return syncErrors{sync: err}, true
	}
	switch j := &t.job; {
	case j.writeErr == unix.EINVAL, j.writeErr == unix.EINTR, j.writeErr == 0 && j.written != j.size:
		return r, false
	case j.writeErr != 0:
		r.write = wrapSyscall("write", d.f, j.writeErr)
	case j.syncErr != 0:
		r.sync = wrapSyscall("fdatasync", d.f, j.syncErr)
	}
	return r, true
}

func (t *syncThread) stop() {
	t.job = syncJob{stop: true}
	_ = eventfdCall(unix.SYS_WRITE, t.requests)
	<-t.ended
	_ = unix.Close(t.requests)
	_ = t.poller.Close()
}

// jobsInARow is how many writes the thread does before it returns to the scheduler for a moment.
const jobsInARow = 128

// serve does jobsInARow jobs, or returns false when told to stop. It runs without a processor, so it must not grow its stack,
// allocate, or call anything that might.
//
//go:nosplit
//go:noinline
func (t *syncThread) serve() (more bool) {
	entersyscallblock()
	j, left := &t.job, jobsInARow
	for left > 0 {
		if eventfdCall(unix.SYS_READ, t.requests) != 0 {
			continue // interrupted by a signal
		}
		if j.stop {
			break
		}
		j.written, _, j.writeErr = syscall.RawSyscall6(unix.SYS_PWRITE64, j.fd, j.data, j.size, j.off, 0, 0)
		for again := j.writeErr == 0 && j.written == j.size; again; again = j.syncErr == unix.EINTR {
			_, _, j.syncErr = syscall.RawSyscall6(unix.SYS_FDATASYNC, j.fd, 0, 0, 0, 0, 0)
		}
		_ = eventfdCall(unix.SYS_WRITE, t.answers)
		left--
	}
	exitsyscall()
	return left == 0
}

// eventfdCall signals an eventfd with SYS_WRITE, which cannot fail, or takes its signal with SYS_READ.
//
//go:nosplit
func eventfdCall(call uintptr, fd int) syscall.Errno {
	count := uint64(1)
	_, _, errno := syscall.RawSyscall6(call, uintptr(fd), uintptr(unsafe.Pointer(&count)), 8, 0, 0, 0)
	return errno
}
