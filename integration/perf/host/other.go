//go:build !linux

package host

import (
	"errors"
	"io"
	"time"
)

func cpuClock(int) (time.Duration, error) { return 0, errors.ErrUnsupported }

// NewTicker needs Linux.
func NewTicker(time.Duration) (io.ReadCloser, error) { return nil, errors.ErrUnsupported }

func connections(int) []connection { return nil }

// OccupyMemory needs Linux.
func OccupyMemory(int) (release func(), _ error) { return nil, errors.ErrUnsupported }
