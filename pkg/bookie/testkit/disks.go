package testkit

import (
	"os"
	"testing"

	"github.com/hashicorp/raft"

	"geminga/pkg/vfs"
)

// SizedDisk is a disk in memory that reports Size, less the files of a directory, as free. It refuses no write.
type SizedDisk struct {
	*vfs.Mem
	Size uint64
}

// FreeSpace implements vfs.FS.
func (f *SizedDisk) FreeSpace(dir string) (uint64, error) {
	used := uint64(0)
	names, err := f.List(dir)
	for _, name := range names {
		file, err := f.Open(dir + "/" + name)
		if err != nil {
			return 0, err
		}
		n, _ := file.Size()
		used += uint64(n)
		_ = file.Close()
	}
	return f.Size - min(f.Size, used), err
}

// FullStore is a Raft store in memory whose disk can be full.
type FullStore struct {
	*raft.InmemStore
	full func() bool
	Err  error
}

// NewFullStore returns a store whose appends fail with err while full returns true.
func NewFullStore(full func() bool, err error) FullStore {
	return FullStore{raft.NewInmemStore(), full, err}
}

// StoreLogs implements raft.LogStore.
func (s FullStore) StoreLogs(logs []*raft.Log) error {
	if s.full() {
		return s.Err
	}
	return s.InmemStore.StoreLogs(logs)
}

// WriteFile replaces a file on the real disk.
func WriteFile(t *testing.T, path string, b []byte) {
	t.Helper()
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
}
