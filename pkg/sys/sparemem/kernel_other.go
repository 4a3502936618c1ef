//go:build !linux

package sparemem

import "errors"

var errNotLinux = errors.New("only Linux can take lent memory back")

func check() error { return errNotLinux }

func mapRegion(int) ([]byte, error) { return nil, errNotLinux }

func unmapRegion([]byte) {}

func lend([]byte) error { return errNotLinux }

func resident([]byte) bool { return true }

func discard([]byte) {}
