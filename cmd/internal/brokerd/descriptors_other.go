//go:build !linux && !darwin

package brokerd

func openFiles() uint64 { return 0 }
