package netns

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

const mtu = 9000

// Command prepares to run this program in new network and mount namespaces, so that its devices and mounts end with it.
// It needs root. The child has to call Enter.
func Command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "/proc/self/exe", args...)
	cmd.Env = append(os.Environ(), insideVariable+"=1", "NO_PROXY=*")
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	return cmd
}

func onlyLoopback() bool {
	all, err := net.Interfaces()
	return err == nil && !slices.ContainsFunc(all, func(i net.Interface) bool { return i.Flags&(net.FlagUp|net.FlagLoopback) == net.FlagUp })
}

// inNewNamespace calls f in a new network namespace, and returns a descriptor that keeps the namespace alive.
func inNewNamespace(f func() error) (int, error) {
	current := func() (int, error) { return unix.Open("/proc/thread-self/ns/net", unix.O_RDONLY|unix.O_CLOEXEC, 0) }
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, err := current()
	if err != nil {
		return 0, err
	}
	defer func() { _ = unix.Close(home) }()
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		return 0, err
	}
	fd, err := current()
	return fd, errors.Join(err, f(), unix.Setns(home, unix.CLONE_NEWNET))
}

// openTUN gives the namespace of the calling thread a device with an address in a /24.
func openTUN(addr netip.Addr) (*os.File, error) {
	req, err := unix.NewIfreq("tun0")
	if err != nil {
		return nil, err
	}
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = unix.Close(socket) }()
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	req.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	err = errors.Join(unix.IoctlIfreq(fd, unix.TUNSETIFF, req),
		req.SetInet4Addr(addr.AsSlice()), unix.IoctlIfreq(socket, unix.SIOCSIFADDR, req),
		req.SetInet4Addr(net.CIDRMask(24, 32)), unix.IoctlIfreq(socket, unix.SIOCSIFNETMASK, req))
	req.SetUint32(mtu)
	err = errors.Join(err, unix.IoctlIfreq(socket, unix.SIOCSIFMTU, req))
	req.SetUint16(unix.IFF_UP | unix.IFF_RUNNING)
	if err = errors.Join(err, unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, req)); err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), "tun0"), nil
}
