//go:build !linux

package vfs

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// syncData is a full sync: on macOS os.File.Sync asks for F_FULLFSYNC, and nothing less is safe there.
func syncData(f *os.File) error { return f.Sync() }

// unreadable marks I/O errors as ErrUnreadable.
func unreadable(err error) error {
	if errors.Is(err, syscall.EIO) {
		return fmt.Errorf("%w: %w", ErrUnreadable, err)
	}
	return err
}

func available(s *unix.Statfs_t) uint64 {
	return uint64(s.Bavail) * uint64(s.Bsize) //nolint:unconvert // the field types differ between systems
}

func allocate(*os.File, int64, int64) error { return errors.ErrUnsupported }

// directFile does nothing: direct I/O is used only on Linux.
type directFile struct{}

func (*directFile) write(*os.File, []byte, int64) (n int, err error, done bool) { //nolint:revive // as on Linux
	return 0, nil, false
}

func (*directFile) read(*os.File, []byte, int64) int { return 0 }

func (*directFile) close() error { return nil }

func size(s *unix.Statfs_t) uint64 { return s.Blocks * uint64(s.Bsize) }
