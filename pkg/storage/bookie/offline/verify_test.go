package offline

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/metagroup"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/storagetest"
)

func TestMain(m *testing.M) { storagetest.Main(m) }

const testTerm = 0x1122334455667788

// verifyMeta verifies a metadata directory.
func verifyMeta(t *testing.T, dir string) ([]Damage, Group) {
	t.Helper()
	m, err := openOfflineMeta(dir)
	if err != nil {
		t.Fatal(err)
	}
	r, g := &VerifyReport{}, m.group()
	if err := errors.Join(m.verify(r), m.log.Close()); err != nil {
		t.Fatal(err)
	}
	return r.Damage, g
}

// An entry whose index became another, far away, is one damaged place and the gap before it another: not one for each index
// between.
func TestOfflineIndexFarAway(t *testing.T) {
	for _, far := range []uint64{1 << 20, 1 << 63} {
		dir := t.TempDir()
		whole := storagetest.WriteGrowing(t, metagroup.OpenBolt, filepath.Join(dir, metagroup.BoltFile), testTerm)
		key, other := binary.BigEndian.AppendUint64(nil, 40), binary.BigEndian.AppendUint64(nil, 40|far)
		storagetest.WriteFile(t, filepath.Join(dir, metagroup.BoltFile), bytes.ReplaceAll(whole, key, other))
		m, err := openOfflineMeta(dir)
		if err != nil || m.err != nil {
			t.Fatal(err, m.err)
		}
		r := &VerifyReport{}
		g := m.group()
		if err := errors.Join(m.verify(r), m.log.Close()); err != nil || r.Metadata != 40 || g.First != 1 ||
			g.Last != 40|far || g.Unreadable != 1 {
			t.Fatalf("%v; %d entries, %+v", err, r.Metadata, g)
		}
		here := 0
		for _, d := range r.Damage {
			if d.Index >= 40 {
				here++
			}
		}
		if here != 2 {
			t.Errorf("entry 40 became %d: %+v", 40|far, r.Damage)
		}
	}
}

// A snapshot covers what the log lacks, up to its end and no further. It is found in a directory of any name, and damage in
// it, too; what is not a directory is no snapshot.
func TestOfflineMetadataSnapshots(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "bookie[1-")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	s, err := metagroup.OpenBolt(dir)
	if err != nil {
		t.Fatal(err)
	}
	entry := metadata.Txn{}.Then(metadata.Put("/k", nil))
	var logs []*raft.Log
	for _, i := range []uint64{1, 2, 11, 12} { // it was sent a snapshot in between
		logs = append(logs, &raft.Log{Index: i, Term: 1, Type: raft.LogCommand, Data: entry.Encode()})
	}
	if err := errors.Join(s.StoreLogs(logs), s.Close()); err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(filepath.Join(dir, metagroup.RaftSnapshots), 0o755); err != nil {
		t.Fatal(err)
	}
	storagetest.WriteFile(t, filepath.Join(dir, metagroup.RaftSnapshots, "notes"), nil)
	take := func(index uint64) string {
		t.Helper()
		files, err := raft.NewFileSnapshotStore(dir, 1, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		sink, err := files.Create(raft.SnapshotVersionMax, index, 1, raft.Configuration{}, 1, nil)
		if err != nil {
			t.Fatal(err)
		}
		_, err = sink.Write(metadata.NewMachine().AppendSnapshot(nil))
		if err := errors.Join(err, sink.Close()); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, metagroup.RaftSnapshots, sink.ID())
	}
	for _, tc := range []struct{ snapshot, missing uint64 }{{0, 3}, {8, 9}, {9, 10}, {10, 0}} {
		if tc.snapshot > 0 {
			take(tc.snapshot)
		}
		got, g := verifyMeta(t, dir)
		if tc.missing == 0 && len(got) > 0 || tc.missing > 0 && (len(got) != 1 || got[0].Index != tc.missing) ||
			g.Unreadable > 0 || g.Damage != "" {
			t.Errorf("with a snapshot up to %d: %+v, %+v", tc.snapshot, got, g)
		}
	}
	storagetest.WriteFile(t, filepath.Join(take(12), "state.bin"), []byte("something else"))
	if got, _ := verifyMeta(t, dir); len(got) == 0 || got[0].File == filepath.Join("metadata", metagroup.BoltFile) {
		b, _ := json.Marshal(got)
		t.Errorf("a snapshot is damaged: %s", b)
	}
}

// An entry that was damaged before the journal wrote it is found by its own checksum, and located.
func TestEntryCheckLocates(t *testing.T) {
	good := storagetest.Append(7, 1, 0, "good", "spoilt", "good again")
	spoilt := append([]byte{}, good...)
	second := ledger.AppendHeaderLen + ledger.FramedLen(len("good"))
	spoilt[second+ledger.EntryHeaderLen] ^= 1
	broken := append([]byte{}, good...)
	broken[second] = 0xff // its length
	place := journal.Place{Segment: 3, Offset: 512, Length: 1000}
	for _, tc := range []struct {
		name    string
		data    []byte
		typ     raft.LogType
		entries int
		offset  int64 // of the damage in the data, -1: none
		entry   ledger.EntryID
	}{
		{"whole", append(good, good...), raft.LogCommand, 6, -1, 0},
		{"checksum", append(good[:len(good):len(good)], spoilt...), raft.LogCommand, 6, int64(len(good) + second), 1},
		{"frame", broken, raft.LogCommand, 1, int64(second), 1},
		{"no command", append(good[:len(good):len(good)], "junk"...), raft.LogCommand, 3, int64(len(good)), ledger.NoEntry},
		{"not of ours", []byte("junk"), raft.LogConfiguration, 0, -1, 0},
	} {
		var damage []Damage
		c := EntryCheck{Report: func(d Damage) { damage = append(damage, d) }}
		if err := c.Visit(5, &journal.Record{Index: 9, Type: uint8(tc.typ), Data: tc.data}, place); err != nil {
			t.Fatal(err)
		}
		if c.Entries != tc.entries || len(damage) > 0 != (tc.offset >= 0) {
			t.Errorf("%s: %d entries, damage %+v", tc.name, c.Entries, damage)
			continue
		}
		for _, d := range damage {
			entry := ledger.NoEntry
			if d.Entry != nil {
				entry = *d.Entry
			}
			if d.Offset != place.DataOffset()+tc.offset || entry != tc.entry || d.Group != 5 || d.Index != 9 || d.Segment != 3 {
				t.Errorf("%s: %+v", tc.name, d)
			}
		}
	}
}
