package host

import (
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/prometheus/procfs"
)

// Listener returns the process that listens at the other end of c.
func Listener(c net.Conn) (pid int, err error) {
	here, there := c.LocalAddr().(*net.TCPAddr), c.RemoteAddr().(*net.TCPAddr)
	if !there.IP.IsLoopback() && !there.IP.Equal(here.IP) {
		return 0, errors.New("it is on another machine")
	}
	fs, err := procfs.NewDefaultFS()
	if err != nil {
		return 0, err
	}
	sockets := listening(fs, there)
	all, _ := fs.AllProcs()
	for _, p := range all {
		files, _ := p.FileDescriptorTargets()
		if !slices.ContainsFunc(files, func(f string) bool { return sockets[f] }) {
			continue
		}
		name, _ := p.Comm()
		if slices.Contains([]string{"docker-proxy", "rootlesskit", "rootlessport", "ssh", "kubectl", "socat"}, name) {
			return 0, fmt.Errorf("%s only forwards the port", name)
		}
		return p.PID, nil
	}
	return 0, errors.New("this user cannot see the process that listens")
}

func listening(fs procfs.FS, at *net.TCPAddr) map[string]bool {
	const stateListen = 10
	v4, _ := fs.NetTCP()  //nolint:staticcheck // read once a run, so netlink would gain nothing
	v6, _ := fs.NetTCP6() //nolint:staticcheck // likewise
	sockets := map[string]bool{}
	for _, s := range slices.Concat(v4, v6) {
		if s.St == stateListen && int(s.LocalPort) == at.Port && (s.LocalAddr.IsUnspecified() || s.LocalAddr.Equal(at.IP)) {
			sockets[fmt.Sprintf("socket:[%d]", s.Inode)] = true
		}
	}
	return sockets
}
