package offline

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc64"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/metagroup"
	"geminga/pkg/storage/bookie/raftnode"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
)

type offlineMeta struct {
	dir     string
	log     metagroup.Log
	entries []uint64 // the indexes in the log, ascending; damage may have left gaps
	err     error    // why the file cannot be opened
}

// openOfflineMeta opens the log. It cannot be opened through vfs: bbolt does its own I/O.
func openOfflineMeta(dir string) (*offlineMeta, error) {
	m := &offlineMeta{dir: dir}
	options := *bbolt.DefaultOptions
	options.Timeout, options.ReadOnly = metagroup.BoltLockWait, true
	path := filepath.Join(dir, metagroup.BoltFile)
	info, err := os.Stat(path)
	if err == nil && info.Size() == 0 { // bbolt would initialize it
		err = fmt.Errorf("%w: the metadata log is empty", fault.ErrDamaged)
	}
	if err == nil {
		m.log, err = metagroup.OpenLog(dir, &options)
	}
	if err == nil {
		m.entries, err = metagroup.ReadBoltTree(path)
	}
	switch {
	case errors.Is(err, bbolt.ErrTimeout): //nolint:staticcheck // it is the value that the library returns
		return nil, fmt.Errorf("%s is in use by another process; stop the bookie first: %w", path, err)
	case errors.Is(err, os.ErrPermission):
		return nil, fmt.Errorf("metadata log: %w", err)
	case err != nil:
		m.err = err
	}
	return m, nil
}

func (m *offlineMeta) group() Group {
	g := Group{Group: ledger.MetadataGroup, Kind: "metadata"}
	err := m.err
	if err == nil {
		g.Term, err = m.log.GetUint64([]byte(raftnode.TermKey))
	}
	if err != nil && !errors.Is(err, raftboltdb.ErrKeyNotFound) {
		g.Damage = err.Error()
		return g
	}
	for _, i := range m.entries {
		g.First, g.Last = m.entries[0], i
		var log raft.Log
		if m.log.GetLog(i, &log) != nil {
			g.Unreadable++
			continue
		}
		g.Bytes += int64(len(log.Data))
		g.LastTerm = log.Term
	}
	return g
}

func (m *offlineMeta) verify(r *VerifyReport) error {
	bad := func(file string, index uint64, format string, args ...any) {
		r.Damage = append(r.Damage, Damage{File: filepath.Join("metadata", file), Index: index, Reason: fmt.Sprintf(format, args...)})
	}
	if m.err != nil {
		bad(metagroup.BoltFile, 0, "%v", m.err)
	} else {
		r.Metadata += len(m.entries)
		for _, i := range m.entries {
			var log raft.Log
			if err := m.log.GetLog(i, &log); err != nil {
				bad(metagroup.BoltFile, i, "cannot be decoded: %v", err)
			} else if _, err := metadata.DecodeTxn(log.Data); err != nil && log.Type == raft.LogCommand {
				bad(metagroup.BoltFile, i, "%v", err)
			}
		}
	}
	_, covered, err := m.newestSnapshot(func(name string, damage error) {
		r.Snapshots++
		if damage != nil {
			bad(name, 0, "%v", damage)
		}
	})
	if err != nil {
		return err
	}
	next := covered + 1 // the log may have gaps below a snapshot
	for _, there := range m.entries {
		if there > next {
			bad(metagroup.BoltFile, next, "entries %d to %d are missing, and in no snapshot", next, there-1)
		}
		next = max(next, there+1)
	}
	return nil
}

// newestSnapshot visits all finished snapshots, and returns the newest intact one and its index, or an empty state.
func (m *offlineMeta) newestSnapshot(visit func(name string, damage error)) (newest *metadata.Machine, covered uint64, _ error) {
	found, err := os.ReadDir(filepath.Join(m.dir, metagroup.RaftSnapshots))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, 0, err
	}
	newest = metadata.NewMachine()
	for _, d := range found {
		if !d.IsDir() || strings.HasSuffix(d.Name(), ".tmp") {
			continue
		}
		name := filepath.Join(metagroup.RaftSnapshots, d.Name())
		state, index, err := readMetaSnapshot(filepath.Join(m.dir, name))
		if err != nil && !errors.Is(err, fault.ErrDamaged) {
			return nil, 0, err
		}
		visit(name, err)
		if index > covered {
			newest, covered = state, index
		}
	}
	return newest, covered, nil
}

// machine returns the metadata as if all of the log were committed.
func (m *offlineMeta) machine() (*metadata.Machine, error) {
	out, covered, err := m.newestSnapshot(func(string, error) {})
	if err = errors.Join(m.err, err); err != nil {
		return nil, err
	}
	for _, i := range m.entries {
		var log raft.Log
		if i <= covered {
			continue
		}
		if err := m.log.GetLog(i, &log); err != nil {
			return nil, fmt.Errorf("%w: metadata log: entry %d: %w", fault.ErrDamaged, i, err)
		}
		if log.Type != raft.LogCommand {
			continue
		}
		txn, err := metadata.DecodeTxn(log.Data)
		if err != nil {
			return nil, fmt.Errorf("%w: metadata log: entry %d: %w", fault.ErrDamaged, i, err)
		}
		out.Apply(txn)
	}
	return out, nil
}

// readMetaSnapshot reads a snapshot of raft.FileSnapshotStore, which itself would write when opened. Damage is
// fault.ErrDamaged.
func readMetaSnapshot(dir string) (m *metadata.Machine, index uint64, err error) {
	about, err := os.ReadFile(filepath.Join(dir, "meta.json"))
	if err != nil {
		return nil, 0, missingIsDamage(err)
	}
	var meta struct {
		raft.SnapshotMeta
		CRC []byte
	}
	if err := json.Unmarshal(about, &meta); err != nil {
		return nil, 0, fmt.Errorf("%w: meta.json: %w", fault.ErrDamaged, err)
	}
	state, err := os.ReadFile(filepath.Join(dir, "state.bin"))
	if err != nil {
		return nil, 0, missingIsDamage(err)
	}
	if !bytes.Equal(binary.BigEndian.AppendUint64(nil, crc64.Checksum(state, crc64.MakeTable(crc64.ECMA))), meta.CRC) {
		return nil, 0, fmt.Errorf("%w: checksum of state.bin", fault.ErrDamaged)
	}
	m = metadata.NewMachine()
	if err := m.Restore(state); err != nil {
		return nil, 0, fmt.Errorf("%w: %w", fault.ErrDamaged, err)
	}
	return m, meta.Index, nil
}

func missingIsDamage(err error) error {
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%w: %w", fault.ErrDamaged, err)
	}
	return err
}
