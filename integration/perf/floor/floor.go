// Package floor measures what a bare program pays in CPU time for the socket reads, sends and synced writes of a run.
//
// One thread blocks in a read of a loopback connection, and sends after each read. Another overwrites a file past the
// page cache, and syncs. Both have the run's mean sizes and, as far as one thread can, its pace. They parse, copy and check
// nothing.
package floor

import (
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"geminga/integration/perf/disk"
	"geminga/integration/perf/host"
	"geminga/pkg/storage/vfs"
)

const (
	sampleTime = 250 * time.Millisecond // for each of the two threads
	fileBytes  = 16 << 20
	blockBytes = 4096
)

// Measure returns the CPU seconds for the events of a run that took so many seconds. It writes below dir.
func Measure(dir string, e host.Events, seconds float64) (float64, error) {
	if e[host.Arrivals] == 0 || e[host.Sends] == 0 || e[host.Syncs] == 0 {
		return 0, errors.New("the sends or the syncs of the run are unknown")
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	perArrival, err := sockets(e, seconds)
	if err != nil {
		return 0, err
	}
	perSync, err := syncs(filepath.Join(dir, "floor"), int(e[host.SyncedBytes]/e[host.Syncs]), e[host.Syncs]/seconds)
	return perArrival*e[host.Arrivals] + perSync*e[host.Syncs], err
}

func threadCPU() float64 {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t) // every thread has that clock
	return time.Duration(t.Nano()).Seconds()
}

// paced calls do so many times a second, at least once, and returns how often. Go's timers are too coarse for that.
func paced(rate float64, do func() error) (n float64, err error) {
	for start := time.Now(); err == nil && (n == 0 || time.Since(start) < sampleTime); n++ {
		if early := time.Duration(n/rate*float64(time.Second)) - time.Since(start); early > 0 {
			pause := unix.NsecToTimeval(int64(min(early, sampleTime)))
			_, _ = unix.Select(0, nil, nil, nil, &pause) // a signal only shortens the pause
		}
		err = do()
	}
	return n, err
}

// sockets returns the CPU seconds of one arrival, with its share of the sends.
func sockets(e host.Events, seconds float64) (float64, error) {
	server, client, err := connect()
	if err != nil {
		return 0, err
	}
	in, out := int(e[host.ArrivedBytes]/e[host.Arrivals]), int(e[host.SentBytes]/e[host.Sends])
	var other sync.WaitGroup
	defer other.Wait()
	defer func() { _ = client.Close() }()
	defer server.Close()
	other.Go(func() { _, _ = io.Copy(io.Discard, client) })
	other.Go(func() {
		request := make([]byte, in)
		_, _ = paced(e[host.Arrivals]/seconds, func() error {
			_, err := client.Write(request)
			return err
		}) // fails only once the server has
		_ = client.CloseWrite()
	})
	request, answer, start := make([]byte, in), make([]byte, out), threadCPU()
	for arrivals, sends := 0.0, 0.0; ; arrivals++ {
		if _, err := io.ReadFull(server, request); errors.Is(err, io.EOF) && arrivals > 0 {
			return (threadCPU() - start) / arrivals, nil
		} else if err != nil {
			return 0, err
		}
		for ; sends < (arrivals+1)*e[host.Sends]/e[host.Arrivals]; sends++ {
			if _, err := server.Write(answer); err != nil {
				return 0, err
			}
		}
	}
}

// connect returns a connection whose server end blocks in the kernel, apart from Go's poller.
func connect() (server *os.File, client *net.TCPConn, err error) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = l.Close() }()
	if client, err = net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr)); err != nil {
		return nil, nil, err
	}
	if server, err = accept(l); err != nil {
		_ = client.Close()
	}
	return server, client, err
}

func accept(l *net.TCPListener) (*os.File, error) {
	c, err := l.AcceptTCP()
	if err != nil {
		return nil, err
	}
	defer func() { _ = c.Close() }()
	raw, err := c.SyscallConn()
	if err != nil {
		return nil, err
	}
	fd := -1
	_ = raw.Control(func(polled uintptr) { fd, err = unix.Dup(int(polled)) }) // fails only for a closed connection
	if err == nil {
		err = unix.SetNonblock(fd, false)
	}
	return os.NewFile(uintptr(fd), "server"), err
}

// syncs returns the CPU seconds of one synced write, without those of the pause before it.
func syncs(path string, size int, rate float64) (float64, error) {
	f, err := vfs.Disk{}.Create(path)
	if err != nil {
		return 0, err
	}
	defer func() { _, _ = f.Close(), os.Remove(path) }()
	block := vfs.Aligned(min((size/blockBytes+min(1, size%blockBytes))*blockBytes, fileBytes))
	if err := errors.Join(disk.Fill(f.WriteDirect, vfs.Aligned(1<<20), fileBytes), f.Sync()); err != nil {
		return 0, err
	}
	var cpu float64
	var at int64
	n, err := paced(rate, func() error {
		at += int64(len(block))
		if at+int64(len(block)) > fileBytes {
			at = 0
		}
		start := threadCPU()
		_, err := f.WriteDirect(block, at)
		err = errors.Join(err, f.SyncData())
		cpu += threadCPU() - start
		return err
	})
	return cpu / n, err
}
