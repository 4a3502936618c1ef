package testkit

import (
	"os"
	"testing"

	"github.com/hashicorp/raft"
)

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
