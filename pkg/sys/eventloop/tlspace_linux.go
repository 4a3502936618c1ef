package eventloop

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// paceWait is what a TLS socket's reader keeps for awaitPace, so that it allocates nothing.
type paceWait struct {
	ready  func(fd uintptr) bool // hasInput
	waited bool
	beat   *time.Timer
}

// hasInput asks the kernel only the first time. The second call follows on the socket's event.
func (w *paceWait) hasInput(fd uintptr) bool {
	if w.waited {
		return true
	}
	ask := [1]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
	var noWait unix.Timespec
	n, _, errno := unix.RawSyscall6(unix.SYS_PPOLL, uintptr(unsafe.Pointer(&ask[0])), 1, uintptr(unsafe.Pointer(&noWait)), 0, 0, 0)
	w.waited = n == 0 && errno == 0
	return !w.waited
}

func (s *tlsSocket) setPaced(paced bool) {
	if s.paced.Swap(paced) && !paced {
		s.endPause()
	}
}

// awaitPace waits for input, and then for the moment at which the loops read their paced sockets. Input that is already there
// does not wait, so the pace never limits the rate.
func (s *tlsSocket) awaitPace() error {
	if !s.isSocket() {
		return nil
	}
	w := &s.ahead.wait
	if err := s.ahead.prepare(s); err != nil {
		return err
	}
	w.waited = false
	if err := s.ahead.raw.Read(w.ready); err != nil {
		return err
	}
	if pace := s.group.Pace(); w.waited && pace > 0 && s.paced.Load() {
		w.pause(pace-monotonic()%pace, s.unpaced)
	}
	return nil
}

func (w *paceWait) pause(d time.Duration, cut <-chan struct{}) {
	if w.beat == nil {
		w.beat = time.NewTimer(d)
	} else {
		w.beat.Reset(d)
	}
	select {
	case <-w.beat.C:
	case <-cut:
	}
}
