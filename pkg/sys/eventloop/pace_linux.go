package eventloop

import (
	"errors"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// pacerSlot marks the pacer's events. Other events carry the slot of a connection.
	pacerSlot = -1
	// maxEmptyPolls is how many polls in a row may find no input before the timer stays off.
	maxEmptyPolls = 8
)

// pacer keeps a loop's paced sockets in an epoll of their own, where a packet wakes nobody. The timer is the kernel's, because
// Go's are up to a millisecond late.
//
// INVARIANT: the timer is set, or the loop's epoll watches the pacer's for one event. So no input waits longer than the pace.
type pacer struct {
	loop, sockets, timer int // descriptors: the loop's epoll, the pacer's, and its timer
	emptyPolls           int
	events               [256]unix.EpollEvent
}

func newPacer(loop int) (_ *pacer, err error) {
	p := &pacer{loop: loop}
	p.sockets, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, err
	}
	p.timer, err = unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_CLOEXEC|unix.TFD_NONBLOCK)
	if err != nil {
		return nil, errors.Join(err, unix.Close(p.sockets))
	}
	expiry := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLET, Fd: pacerSlot}
	if err := errors.Join(unix.EpollCtl(loop, unix.EPOLL_CTL_ADD, p.timer, &expiry), p.watch(unix.EPOLL_CTL_ADD)); err != nil {
		p.close()
		return nil, err
	}
	return p, nil
}

func (p *pacer) close() {
	_ = unix.Close(p.timer)
	_ = unix.Close(p.sockets)
}

func (p *pacer) watch(op int) error {
	return unix.EpollCtl(p.loop, op, p.sockets, &unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLONESHOT, Fd: pacerSlot})
}

// poll reads the sockets that are ready. What a turn cannot take is read in the next one, so the pace never limits the rate.
func (p *pacer) poll(l *Loop, on *epoll) {
	n := takeEvents(p.sockets, p.events[:])
	on.unread = n == len(p.events)
	for i := range n {
		on.dispatch(l, &p.events[i])
	}
	p.emptyPolls++
	if n > 0 {
		p.emptyPolls = 0
	}
	if pace := l.group.Pace(); pace == 0 || on.unread || p.emptyPolls >= maxEmptyPolls || !p.setTimer(pace) {
		_ = p.watch(unix.EPOLL_CTL_MOD) // fails only for descriptors that are not registered
	}
}

// setTimer asks for the next multiple of pace, which is the same moment on all loops.
func (p *pacer) setTimer(pace time.Duration) bool {
	next := monotonic().Truncate(pace) + pace
	return unix.TimerfdSettime(p.timer, unix.TFD_TIMER_ABSTIME,
		&unix.ItimerSpec{Value: unix.NsecToTimespec(int64(next))}, nil) == nil
}

func monotonic() time.Duration {
	var now unix.Timespec
	_, _, _ = unix.RawSyscall(unix.SYS_CLOCK_GETTIME, unix.CLOCK_MONOTONIC, uintptr(unsafe.Pointer(&now)), 0)
	return time.Duration(now.Nano())
}

// setPaced moves the socket to the other epoll. Both are level-triggered, so no event is lost. If the kernel refuses, it stays.
func (s *socket) setPaced(paced bool) {
	if s.paced == paced {
		return
	}
	if p := s.poller; p.pacer == nil {
		p.pacer, _ = newPacer(p.fd)
		if p.pacer == nil {
			return
		}
	}
	from := s.epollFD()
	s.paced = paced
	if s.setInterest(s.interest, unix.EPOLL_CTL_ADD) != nil {
		s.paced = !paced
		return
	}
	_ = unix.EpollCtl(from, unix.EPOLL_CTL_DEL, s.fd, nil) // fails only for descriptors that are not registered
}

func (s *socket) epollFD() int {
	if s.paced {
		return s.poller.pacer.sockets
	}
	return s.poller.fd
}
