package host

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// connections reads the kernel's counters of each TCP connection of a process, through a copy of its descriptor.
// It returns none for a process that this user may not trace.
func connections(pid int) (all []connection) {
	process, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return nil
	}
	defer func() { _ = unix.Close(process) }()
	dir := fmt.Sprintf("/proc/%d/fd/", pid)
	files, _ := os.ReadDir(dir)
	for _, f := range files {
		if name, _ := os.Readlink(dir + f.Name()); !strings.HasPrefix(name, "socket:") {
			continue
		}
		number, _ := strconv.Atoi(f.Name())
		fd, err := unix.PidfdGetfd(process, number, 0)
		if err != nil {
			continue
		}
		here, _ := unix.Getsockname(fd)
		there, _ := unix.Getpeername(fd)
		if info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO); err == nil && there != nil {
			all = append(all, connection{ends{portOf(here), portOf(there)}, traffic{
				sends: float64(info.Data_segs_out), sentBytes: float64(info.Bytes_sent),
				arrivals: float64(info.Data_segs_in), arrivedBytes: float64(info.Bytes_received),
			}})
		}
		_ = unix.Close(fd)
	}
	return all
}

func portOf(address unix.Sockaddr) int {
	switch a := address.(type) {
	case *unix.SockaddrInet4:
		return a.Port
	case *unix.SockaddrInet6:
		return a.Port
	}
	return 0
}
