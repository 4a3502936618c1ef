//go:build !linux

package readlane

func newPoll() func() { return nil }
