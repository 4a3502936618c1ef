package metagroup

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"geminga/pkg/storage/bookie/fault"
)

// Log is the metadata group's log and stable store. It adds the checksums that bbolt lacks: in an entry's Extensions, and
// after a stable value. A mismatch, a malformed tree or a panic of bbolt is fault.ErrDamaged.
type Log struct{ bolt *raftboltdb.BoltStore }

// OpenLog validates and opens the file in dir. No other process may be writing it.
func OpenLog(dir string, options *bbolt.Options) (s Log, err error) {
	path := filepath.Join(dir, BoltFile)
	err = fault.CatchPanic(func() (err error) {
		if _, err := ReadBoltTree(path); err != nil {
			return err
		}
		s.bolt, err = raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: options})
		return err
	})
	if err != nil {
		return Log{}, fmt.Errorf("metadata log %s: %w", path, err)
	}
	return s, nil
}

// Close closes the file, if it was opened.
func (s Log) Close() error {
	if s.bolt == nil {
		return nil
	}
	return s.bolt.Close()
}

// FirstIndex implements raft.LogStore.
func (s Log) FirstIndex() (i uint64, err error) {
	err = fault.CatchPanic(func() (err error) {
		i, err = s.bolt.FirstIndex()
		return err
	})
	return i, err
}

// LastIndex implements raft.LogStore.
func (s Log) LastIndex() (i uint64, err error) {
	err = fault.CatchPanic(func() (err error) {
		i, err = s.bolt.LastIndex()
		return err
	})
	return i, err
}

// GetLog implements raft.LogStore.
func (s Log) GetLog(index uint64, log *raft.Log) error {
	var found raft.Log
	err := fault.CatchPanic(func() error { return s.bolt.GetLog(index, &found) })
	if errors.Is(err, raft.ErrLogNotFound) {
		return raft.ErrLogNotFound // raft compares with ==
	}
	if err != nil {
		return fmt.Errorf("%w: metadata entry %d: %w", fault.ErrDamaged, index, err)
	}
	sum := found.Extensions
	found.Extensions = nil
	if found.Index != index || len(sum) != crc32.Size || binary.BigEndian.Uint32(sum) != entrySum(&found) {
		return fmt.Errorf("%w: metadata entry %d does not agree with its checksum", fault.ErrDamaged, index)
	}
	*log = found
	return nil
}

// StoreLog implements raft.LogStore.
func (s Log) StoreLog(log *raft.Log) error { return s.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore. A gap means that raft installed a snapshot. The older log is then deleted: it may end with
// uncommitted entries, which this member would send to followers if it led.
func (s Log) StoreLogs(logs []*raft.Log) error {
	last, err := s.LastIndex()
	if err == nil && last != 0 && len(logs) > 0 && logs[0].Index > last+1 {
		err = s.DeleteRange(0, last)
	}
	if err != nil {
		return err
	}
	summed := make([]*raft.Log, len(logs))
	for i, log := range logs {
		l := *log
		l.Extensions = binary.BigEndian.AppendUint32(nil, entrySum(log))
		summed[i] = &l
	}
	return fault.CatchPanic(func() error { return s.bolt.StoreLogs(summed) })
}

// DeleteRange implements raft.LogStore.
func (s Log) DeleteRange(lo, hi uint64) error {
	return fault.CatchPanic(func() error { return s.bolt.DeleteRange(lo, hi) })
}

// entrySum covers what raft acts on.
func entrySum(l *raft.Log) uint32 {
	head := binary.BigEndian.AppendUint64(nil, l.Index)
	head = append(binary.BigEndian.AppendUint64(head, l.Term), byte(l.Type))
	return crc32.Update(crc32.Checksum(head, castagnoli), castagnoli, l.Data)
}

// Set implements raft.StableStore.
func (s Log) Set(key, val []byte) error {
	return fault.CatchPanic(func() error {
		return s.bolt.Set(key, binary.BigEndian.AppendUint32(val[:len(val):len(val)], valueSum(key, val)))
	})
}

// Get implements raft.StableStore. It returns "not found" unwrapped, for raft to recognize.
func (s Log) Get(key []byte) (val []byte, err error) {
	err = fault.CatchPanic(func() (err error) {
		val, err = s.bolt.Get(key)
		return err
	})
	if errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return nil, raftboltdb.ErrKeyNotFound
	}
	if err != nil {
		return nil, fmt.Errorf("%w: metadata value %s: %w", fault.ErrDamaged, key, err)
	}
	return checkValue(key, val)
}

func checkValue(key, val []byte) ([]byte, error) {
	n := len(val) - crc32.Size
	if n < 0 || binary.BigEndian.Uint32(val[n:]) != valueSum(key, val[:n]) {
		return nil, fmt.Errorf("%w: metadata value %q does not agree with its checksum", fault.ErrDamaged, key)
	}
	return val[:n], nil
}

func valueSum(key, val []byte) uint32 {
	return crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, val)
}

// SetUint64 implements raft.StableStore.
func (s Log) SetUint64(key []byte, val uint64) error {
	return s.Set(key, binary.BigEndian.AppendUint64(nil, val))
}

// GetUint64 implements raft.StableStore.
func (s Log) GetUint64(key []byte) (uint64, error) {
	val, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	if len(val) != 8 {
		return 0, fmt.Errorf("%w: metadata value %s has %d bytes", fault.ErrDamaged, key, len(val))
	}
	return binary.BigEndian.Uint64(val), nil
}

// metaSnapshots makes List fail if a needed snapshot is unreadable. The library would skip it, and the replica would start
// without entries that it has acknowledged.
type metaSnapshots struct {
	raft.SnapshotStore
	dir string
	log raft.LogStore
}

func (s metaSnapshots) List() ([]*raft.SnapshotMeta, error) {
	all, err := s.SnapshotStore.List()
	if err != nil {
		return nil, err
	}
	last, err := s.log.LastIndex()
	if err != nil {
		return nil, err
	}
	if len(all) > 0 {
		last = max(last, all[0].Index)
	}
	entries, err := os.ReadDir(filepath.Join(s.dir, RaftSnapshots))
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		var term, index uint64
		if _, err := fmt.Sscanf(e.Name(), "%d-%d-", &term, &index); err != nil || index <= last || strings.HasSuffix(e.Name(), ".tmp") {
			continue
		}
		_, err := os.ReadFile(filepath.Join(s.dir, RaftSnapshots, e.Name(), "meta.json"))
		return nil, errors.Join(fmt.Errorf("%w: snapshot %s cannot be read, and the log ends at %d", fault.ErrDamaged, e.Name(), last),
			err)
	}
	return all, nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)
