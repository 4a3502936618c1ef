//go:build unix

package daemon

import (
	"syscall"
	"time"
)

// blockTime is what a disk of 300 MB/s takes for the 512 bytes that the kernel counts as a block.
const blockTime = 1700 * time.Nanosecond

// busyTime returns the CPU time of the process plus an estimate of its transfers to and from disks, during which a thread may
// keep its processor. It is 0 if the system does not tell.
func busyTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano()+u.Stime.Nano()) + time.Duration(u.Inblock+u.Oublock)*blockTime
}
