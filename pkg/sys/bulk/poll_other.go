//go:build !linux

package bulk

func newPoll() func() { return nil }
