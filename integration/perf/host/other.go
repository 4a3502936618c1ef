//go:build !linux

package host

import (
	"errors"
	"io"
	"os"
	"time"
)

func cpuClock(int) (time.Duration, error) { return 0, errors.ErrUnsupported }

// NewTicker needs Linux.
func NewTicker(time.Duration) (io.ReadCloser, error) { return nil, errors.ErrUnsupported }

func connections(int) []connection { return nil }

// Evict needs Linux.
func Evict(*os.File) error { return errors.ErrUnsupported }
