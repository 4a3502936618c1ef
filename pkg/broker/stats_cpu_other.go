//go:build !unix

package broker

import "time"

func processCPU() time.Duration { return 0 }
