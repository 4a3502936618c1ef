//go:build !unix

package daemon

import "time"

func busyTime() time.Duration { return 0 }
