//go:build !linux

package vfs

// BirthTime returns 0, because other systems copy that time with a file.
func BirthTime(string) int64 { return 0 }
