package storagetest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/vfs"
)

// TailSize keeps test journals small: clearing the default 32 MiB would take a sixth of the tests' CPU time.
const TailSize = 1 << 20

// SegmentSize is that of OpenSmallJournal.
const SegmentSize = 64 << 10

// OpenJournal opens a journal that closes with the test.
func OpenJournal(t *testing.T, fs vfs.FS) *journal.Journal {
	t.Helper()
	j, err := journal.Open(journal.Options{
		Dir: "/j", FS: fs, SegmentSize: 1 << 20, SyncData: true, WriteDeadline: time.Second, TailSize: TailSize,
	})
	must(t, err)
	t.Cleanup(func() { _ = j.Close() })
	return j
}

// OpenSmallJournal opens a journal of small segments.
func OpenSmallJournal(t *testing.T, fs vfs.FS) *journal.Journal {
	t.Helper()
	j, err := journal.Open(journal.Options{Dir: "/j", FS: fs, SegmentSize: SegmentSize, SyncData: true, TailSize: TailSize})
	must(t, err)
	return j
}

// Append encodes an append command.
func Append(id ledger.ID, epoch ledger.Epoch, first ledger.EntryID, payloads ...string) []byte {
	c := ledger.Command{Op: ledger.OpAppend, Ledger: id, Epoch: epoch, First: first, Count: len(payloads)}
	for _, p := range payloads {
		c.Body = ledger.AppendEntry(c.Body, []byte(p))
	}
	return c.AppendTo(nil)
}

// Interleaved is a log whose proposals have an entry for each of some ledgers. At its end, one ledger in oneIn is deleted.
func Interleaved(oneIn, ledgers, proposals, size int) []*raft.Log {
	var create, remove []byte
	for l := range ledgers {
		create = (&ledger.Command{Op: ledger.OpCreate, Ledger: ledger.ID(l), Epoch: 1}).AppendTo(create)
		if l%oneIn == 1 {
			remove = (&ledger.Command{Op: ledger.OpDelete, Ledger: ledger.ID(l)}).AppendTo(remove)
		}
	}
	data := [][]byte{create}
	for i := range proposals {
		var b []byte
		for l := range ledgers {
			b = append(b, Append(ledger.ID(l), 1, ledger.EntryID(i), fmt.Sprintf("%d:%0*d", l, size, i))...)
		}
		data = append(data, b)
	}
	var logs []*raft.Log
	for i, b := range append(data, remove) {
		logs = append(logs, &raft.Log{Index: uint64(i + 1), Term: 1, Type: raft.LogCommand, Data: b})
	}
	return logs
}

// RandomLog is the log of a group with a few ledgers that are written, fenced, closed early and deleted.
func RandomLog(rng *rand.Rand, entries int) []*raft.Log {
	var logs []*raft.Log
	last := map[ledger.ID]ledger.EntryID{}
	next := ledger.ID(1)
	for i := range entries {
		var data []byte
		for range 1 + rng.IntN(4) {
			ids := slices.Sorted(maps.Keys(last))
			if len(ids) < 2 || rng.IntN(20) == 0 {
				data = (&ledger.Command{Op: ledger.OpCreate, Ledger: next, Epoch: 1}).AppendTo(data)
				last[next] = ledger.NoEntry
				next++
				continue
			}
			id := ids[rng.IntN(len(ids))]
			switch rng.IntN(12) {
			case 0:
				data = (&ledger.Command{Op: ledger.OpDelete, Ledger: id}).AppendTo(data)
				delete(last, id)
			case 1:
				to := ledger.EntryID(rng.IntN(int(last[id])+2)) - 1
				data = (&ledger.Command{Op: ledger.OpClose, Ledger: id, Epoch: 1, Last: to}).AppendTo(data)
			case 2:
				data = (&ledger.Command{Op: ledger.OpFence, Ledger: id, Epoch: 2}).AppendTo(data)
			default:
				payloads := make([]string, 1+rng.IntN(3))
				for k := range payloads {
					payloads[k] = fmt.Sprintf("ledger %d, entry %d", id, int(last[id])+1+k)
				}
				data = append(data, Append(id, 1, last[id]+1, payloads...)...)
				last[id] += ledger.EntryID(len(payloads)) // refused ones end this ledger's appends; that is fine
			}
		}
		logs = append(logs, &raft.Log{Index: uint64(i + 1), Term: 1, Type: raft.LogCommand, Data: data})
	}
	return logs
}

// Logs makes Raft entries of one term.
func Logs(from, to, term uint64) []*raft.Log {
	var out []*raft.Log
	for i := from; i <= to; i++ {
		out = append(out, &raft.Log{
			Index: i, Term: term, Type: raft.LogCommand, Data: fmt.Append(nil, "data", i), Extensions: []byte("ext"),
			AppendedAt: time.Unix(1000, int64(i)),
		})
	}
	return out
}

// GrowingLogs makes 40 Raft entries of increasing size, in four terms.
func GrowingLogs() (logs []*raft.Log) {
	for i := range 40 {
		data := bytes.Repeat(fmt.Appendf(nil, "entry %d;", i), i+1)
		logs = append(logs, &raft.Log{Index: uint64(i + 1), Term: uint64(i/10 + 1), Type: raft.LogCommand, Data: data})
	}
	return logs
}

// Servers parses a Raft configuration such as "a b c+", where + marks a non-voter.
func Servers(text string) (servers []raft.Server) {
	for _, word := range strings.Fields(text) {
		s := raft.Server{ID: raft.ServerID(strings.TrimSuffix(word, "+")), Suffrage: raft.Voter}
		if strings.HasSuffix(word, "+") {
			s.Suffrage = raft.Nonvoter
		}
		servers = append(servers, s)
	}
	return servers
}

// WriteSnapshot stores a state as a snapshot of the voters a and b.
func WriteSnapshot(s raft.SnapshotStore, state raft.FSMSnapshot, index, term uint64) error {
	sink, err := s.Create(1, index, term, raft.Configuration{
		Servers: []raft.Server{{ID: "a", Address: "a"}, {ID: "b", Address: "b"}},
	}, 1, nil)
	if err != nil {
		return err
	}
	return state.Persist(sink)
}

// Keep appends logs to a group of a journal and compacts them, so that they remain as kept records.
func Keep(t *testing.T, g *journal.Group, logs []*raft.Log) {
	t.Helper()
	for _, l := range logs {
		must(t, g.Append([]journal.Record{{Index: l.Index, Term: l.Term, Type: uint8(l.Type), Data: l.Data}}))
	}
	must(t, g.CompactPrefix(logs[len(logs)-1].Index))
}

// WriteGrowing stores GrowingLogs and a term in the log that open finds beside path, and returns the content of that file.
func WriteGrowing[S interface {
	raft.LogStore
	raft.StableStore
	io.Closer
}](t *testing.T, open func(dir string) (S, error), path string, term uint64) []byte {
	t.Helper()
	s, err := open(filepath.Dir(path))
	must(t, err)
	must(t, errors.Join(s.StoreLogs(GrowingLogs()), s.SetUint64([]byte("CurrentTerm"), term), s.Close()))
	b, err := os.ReadFile(path)
	must(t, err)
	return b
}

// Header is that of a Raft call from a bookie.
func Header(id string) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(id)}
}
