package replica

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"geminga/pkg/storage/bookie/groupstate"
	"geminga/pkg/storage/bookie/runindex"
	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

// solo leads group 1 as its only replica, on a disk that can be made to fail. Of the background jobs only backfilling runs.
type solo struct {
	t       *testing.T
	fs      *simdisk.Inject
	opts    *settings.Options
	service LedgerService
	stop    func()
}

func newSolo(t *testing.T, change func(*settings.Options)) *solo {
	t.Helper()
	s := &solo{t: t, fs: simdisk.NewInject(simdisk.NewMem())}
	s.opts = &settings.Options{FS: s.fs, DataDir: "/data", Logger: storagetest.Logger(t)}
	s.opts.Raft.PreferredTimeout = 100 * time.Millisecond
	if change != nil {
		change(s.opts)
	}
	s.opts.EnsureDefaults()
	s.start()
	return s
}

// noTrailingLog keeps no log behind a snapshot, nor entries in memory.
func noTrailingLog(o *settings.Options) { o.TrailingLogBytes, o.RecentBytes = -1, 1 }

func (s *solo) start() {
	s.t.Helper()
	ctx, cancel := context.WithCancel(s.t.Context())
	set := openSolo(s.t, s.opts, func(g *Replica) { g.Work.Go(func() { g.Backfiller.Run(ctx) }) })
	s.service.Groups = set
	s.stop = sync.OnceFunc(func() {
		cancel()
		set.Close(context.Background())
	})
	s.t.Cleanup(s.stop) // before the journal is closed
	s.awaitComplete()
}

// restart leaves nothing in memory.
func (s *solo) restart() {
	s.t.Helper()
	s.stop()
	if err := s.service.Groups.deps.Journal.Close(); err != nil {
		s.t.Fatal(err)
	}
	s.start()
}

func (s *solo) replica() *Replica { return s.service.Groups.Get(1) }

func (s *solo) awaitComplete() {
	s.t.Helper()
	f := s.replica().Backfiller
	storagetest.Eventually(s.t, "it lacks nothing", func() bool { return f.Complete() && f.Missing() == 0 })
}

func (s *solo) execute(command []byte, wantLast ledger.EntryID) {
	s.t.Helper()
	result := s.service.execute(s.t.Context(), &bookiepb.ExecuteRequest{Group: 1, Command: command})
	if result.Code != bookiepb.Code_OK || result.Last != int64(wantLast) {
		s.t.Fatalf("result %v, want OK with last %d", result, wantLast)
	}
}

// propose puts several commands into one record of the log.
func (s *solo) propose(commands []byte) {
	s.t.Helper()
	if err := s.replica().Raft.Apply(commands, storagetest.Patience).Error(); err != nil {
		s.t.Fatal(err)
	}
}

func (s *solo) create(id ledger.ID) {
	s.t.Helper()
	command := ledger.Command{Op: ledger.OpCreate, Ledger: id, Epoch: 1}
	s.execute(command.AppendTo(nil), -1)
}

// write appends entries of about a kilobyte, and returns them.
func (s *solo) write(id ledger.ID, first ledger.EntryID, n int) (entries []string) {
	s.t.Helper()
	for i := range ledger.EntryID(n) {
		entry := fmt.Sprintf("ledger %d, entry %d: %01000d", id, first+i, first+i)
		s.execute(storagetest.Append(id, 1, first+i, entry), first+i)
		entries = append(entries, entry)
	}
	return entries
}

func (s *solo) read(req *bookiepb.ReadRequest) (entries []string, result *bookiepb.Result) {
	s.t.Helper()
	req.MaxEntries, req.MaxBytes = cmp.Or(req.MaxEntries, 1<<20), cmp.Or(req.MaxBytes, 1<<30)
	err := s.service.ServeRead(s.t.Context(), req, func(b *bookiepb.ReadBody) error {
		if next := req.First + int64(len(entries)); b.Count > 0 && b.First != next {
			return fmt.Errorf("a chunk starts at %d, want %d", b.First, next)
		}
		body := b.Entries
		for range b.Count {
			entry, rest, err := ledger.NextEntry(body)
			if err != nil {
				return err
			}
			entries, body = append(entries, string(entry)), rest
		}
		result = b.Result
		return nil
	})
	if err != nil {
		s.t.Fatalf("read of %v: %v", req, err)
	}
	return entries, result
}

func (s *solo) serves(id ledger.ID, want []string) {
	s.t.Helper()
	got, result := s.read(&bookiepb.ReadRequest{Group: 1, Ledger: uint64(id), Confirmed: int64(len(want) - 1)})
	if !slices.Equal(got, want) {
		s.t.Fatalf("ledger %d: %d entries that are not the %d written: %v", id, len(got), len(want), result)
	}
}

// locate returns where an entry lies in the log.
func (s *solo) locate(id ledger.ID, entry ledger.EntryID) runindex.Run {
	s.t.Helper()
	at, err := s.replica().FSM.Find(id, entry)
	if err != nil || !at.Found {
		s.t.Fatal(at, err)
	}
	return at.Run
}

// compact takes snapshots until all but the newest few records have left the log.
func (s *solo) compact() {
	s.t.Helper()
	g := s.replica()
	for range groupstate.SnapshotKept {
		if err := g.Snapshot(s.t.Context()); err != nil {
			s.t.Fatal(err)
		}
	}
	if first, last := g.Store.Group.FirstIndex(), g.Store.Group.LastIndex(); first != 0 && last-first > 2 {
		s.t.Fatalf("the log still reaches from %d to %d", first, last)
	}
}
