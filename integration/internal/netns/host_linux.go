package netns

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

const mtu = 1500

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
	return err == nil && !slices.ContainsFunc(all, func(i net.Interface) bool {
		return i.Flags&(net.FlagUp|net.FlagLoopback) == net.FlagUp
	})
}

func namespacePath(fd int) string { return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), fd) }

func currentNamespace() (int, error) {
	return unix.Open("/proc/thread-self/ns/net", unix.O_RDONLY|unix.O_CLOEXEC, 0)
}

// dial connects from the host's namespace. The address must be numeric, so that the socket is made on this goroutine.
func (h *host) dial(ctx context.Context, address string) (net.Conn, error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, err := currentNamespace()
	if err != nil {
		return nil, err
	}
	defer func() { _ = unix.Close(home) }()
	if err := unix.Setns(h.namespace, unix.CLONE_NEWNET); err != nil {
		return nil, err
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp4", address)
	if back := unix.Setns(home, unix.CLONE_NEWNET); back != nil {
		return nil, back
	}
	return conn, err
}

// inNewNamespace calls f in a new network namespace, with a descriptor of the old one. It returns one of the new one.
func inNewNamespace(f func(home int) error) (int, error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, err := currentNamespace()
	if err != nil {
		return 0, err
	}
	defer func() { _ = unix.Close(home) }()
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		return 0, err
	}
	fd, err := currentNamespace()
	return fd, errors.Join(err, f(home), unix.Setns(home, unix.CLONE_NEWNET))
}

// host has the same address on eth0, which leads to the bridge, and on tun0, which leads to this process.
type host struct {
	tun       *os.File
	tunIndex  int
	netlink   int // a socket in its namespace
	namespace int
}

// ip runs commands of iproute2 in the namespace of the calling thread.
func ip(commands ...string) error {
	cmd := exec.Command("ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("ip %q: %w: %s", commands, err, out)
	}
	return nil
}

// newHost configures the namespace of the calling thread, which has an eth0.
func newHost(addr netip.Addr) (*host, error) {
	req, err := unix.NewIfreq("tun0")
	if err != nil {
		return nil, err
	}
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("/dev/net/tun: %w", err)
	}
	req.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	if err := errors.Join(unix.IoctlIfreq(fd, unix.TUNSETIFF, req),
		os.WriteFile("/proc/sys/net/ipv4/conf/all/rp_filter", []byte("2"), 0), // answers may take the other device
		ip(fmt.Sprintf("address add %v/24 dev eth0", addr), fmt.Sprintf("address add %v/32 dev tun0", addr),
			"link set lo up", "link set eth0 up", "link set tun0 up")); err != nil {
		return nil, err
	}
	device, err := net.InterfaceByName("tun0")
	if err != nil {
		return nil, err
	}
	netlink, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_ROUTE)
	namespace, openErr := currentNamespace()
	return &host{os.NewFile(uintptr(fd), "tun0"), device.Index, netlink, namespace}, errors.Join(err, openErr)
}

// divert adds or deletes a route through tun0. With a process for each route, a partition would begin link by link.
func (h *host) divert(to netip.Addr, on bool) error {
	m := struct {
		header unix.NlMsghdr
		route  unix.RtMsg
		toAttr unix.RtAttr
		to     [4]byte
		byAttr unix.RtAttr
		by     uint32
	}{
		unix.NlMsghdr{Type: unix.RTM_DELROUTE, Flags: unix.NLM_F_REQUEST | unix.NLM_F_ACK},
		unix.RtMsg{Family: unix.AF_INET, Dst_len: 32, Table: unix.RT_TABLE_MAIN, Scope: unix.RT_SCOPE_LINK, Type: unix.RTN_UNICAST},
		unix.RtAttr{Len: 8, Type: unix.RTA_DST}, to.As4(),
		unix.RtAttr{Len: 8, Type: unix.RTA_OIF}, uint32(h.tunIndex),
	}
	m.header.Len = uint32(binary.Size(m))
	if on {
		m.header.Type, m.header.Flags = unix.RTM_NEWROUTE, m.header.Flags|unix.NLM_F_CREATE|unix.NLM_F_REPLACE
	}
	b, err := binary.Append(nil, binary.NativeEndian, m)
	if err == nil {
		_, err = unix.Write(h.netlink, b)
	}
	if err == nil {
		_, err = unix.Read(h.netlink, b)
	}
	if err != nil {
		return err
	}
	if code := -int32(binary.NativeEndian.Uint32(b[unix.SizeofNlMsghdr:])); code != 0 {
		return fmt.Errorf("route to %v: %w", to, unix.Errno(code))
	}
	return nil
}
