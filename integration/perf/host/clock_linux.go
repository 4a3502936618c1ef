package host

import (
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

func cpuClock(pid int) (time.Duration, error) {
	var t unix.Timespec
	err := unix.ClockGettime(int32(^pid<<3|2), &t) // the id that clock_getcpuclockid(3) makes
	return time.Duration(t.Nano()), err
}

// NewTicker returns a file of which a read of 8 bytes waits for the next tick. Go's own timers wait for whole
// milliseconds in an idle process, which would turn 5,000 messages a second into bursts of five.
func NewTicker(every time.Duration) (io.ReadCloser, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	f, t := os.NewFile(uintptr(fd), "ticker"), unix.NsecToTimespec(int64(every))
	if err := unix.TimerfdSettime(fd, 0, &unix.ItimerSpec{Interval: t, Value: t}, nil); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}
