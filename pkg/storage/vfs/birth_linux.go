package vfs

import "golang.org/x/sys/unix"

// BirthTime returns when a file on the real disk was created, in Unix nanoseconds, or 0 if its file system does not tell. No program
// can set that time, so a copy of the file has another.
func BirthTime(name string) int64 {
	var s unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, name, 0, unix.STATX_BTIME, &s) != nil || s.Mask&unix.STATX_BTIME == 0 {
		return 0
	}
	return s.Btime.Sec*1e9 + int64(s.Btime.Nsec)
}
