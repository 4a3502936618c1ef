package replica

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/groupstate"
	"geminga/pkg/storage/bookie/repair"
	"geminga/pkg/storage/bookie/runindex"
	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

// A replica that led and was cut off comes back with entries that were never committed. Who asks it for the records that have
// their indexes now does not get them.
func TestUncommittedEntriesAreNotSentToOthers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSolo(t, nil)
		s.create(7)
		want := s.write(7, 0, 3)
		s.serves(7, want)
		g := s.replica()
		run := s.locate(7, 2)
		ask := func(index uint64) (*bookiepb.FetchResponse, error) {
			return g.Backfiller.Serve(&bookiepb.FetchRecord{
				Index: index, Offsets: []uint32{run.Offset}, Lengths: []uint32{run.Length},
			}, nil)
		}
		if out, err := ask(run.Index); err != nil || len(out.GetData()) != int(run.Length) {
			t.Errorf("%v, %v", out, err)
		}
		next := g.Store.Group.LastIndex() + 1
		if err := g.Store.StoreLog(&raft.Log{
			Index: next, Term: 1, Type: raft.LogCommand, Data: storagetest.Append(7, 1, 3, want[2]),
		}); err != nil {
			t.Fatal(err)
		}
		if out, err := ask(next); err == nil {
			t.Errorf("it is sent: %v", out)
		}
	})
}

// A process that has no descriptor left does not know what it cannot read. It said that it did not have it: another replica took
// it for lost, and the last one that had it was let go.
func TestReadErrorIsNotReportedAsMissing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSolo(t, noTrailingLog)
		s.create(7)
		s.write(7, 0, 40)
		s.compact()
		s.restart()
		g := s.replica()
		run := s.locate(7, 3)
		ask := &bookiepb.FetchRecord{Index: run.Index, Offsets: []uint32{run.Offset}, Lengths: []uint32{run.Length}}
		s.fs.FailIf(simdisk.Kinds(simdisk.OpRead), vfs.ErrTooManyOpen)
		if out, err := g.Backfiller.Serve(ask, nil); err == nil {
			t.Errorf("it says: %v", out)
		}
		s.fs.Heal()
		if out, err := g.Backfiller.Serve(ask, nil); err != nil || len(out.GetData()) != int(run.Length) {
			t.Errorf("%v, %v", out, err)
		}
	})
}

// A snapshot was stored, and could not be read when it was to be installed. Raft goes on with its log, which was emptied behind
// its back.
func TestLogOutlivesASnapshotThatIsNotInstalled(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSolo(t, func(o *settings.Options) { o.RecentBytes = 1 })
		s.create(7)
		want := s.write(7, 0, 5)
		g := s.replica()
		last := g.Store.Group.LastIndex()
		if err := storagetest.WriteSnapshot(g.Snapshots, groupstate.NewFSM(fault.NewHealth(nil)).View(), last+10,
			g.Raft.CurrentTerm()); err != nil {
			t.Fatal(err)
		}
		if _, err := g.Backfiller.RunOnce(t.Context()); err != nil || g.Store.Group.LastIndex() != last {
			t.Fatalf("the log ended at %d, and ends at %d: %v", last, g.Store.Group.LastIndex(), err)
		}
		s.serves(7, want)
	})
}

// In a busy group a record has the entries of a thousand appends. It is read once for all of them, be they sent to another
// replica or summed: it was read anew for each, and a leader that helped another replica had no time for its writers.
func TestRecordIsReadOnceForAllItsRuns(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSolo(t, noTrailingLog)
		s.create(7)
		var proposal []byte
		for i := range ledger.EntryID(100) {
			proposal = append(proposal, storagetest.Append(7, 1, i, fmt.Sprint("entry ", i))...)
		}
		s.create(8)
		for i := range ledger.EntryID(100) {
			proposal = append(proposal, storagetest.Append(8, 1, i, fmt.Sprint("entry ", i))...)
		}
		s.propose(proposal)
		s.compact()
		s.restart()
		g := s.replica()
		state, ask := g.FSM.View(), &bookiepb.FetchRecord{}
		err := state.Runs(7, func(r runindex.Run) error {
			ask.Index, ask.Offsets, ask.Lengths = r.Index, append(ask.Offsets, r.Offset), append(ask.Lengths, r.Length)
			return nil
		})
		if err != nil || len(ask.Offsets) != 100 {
			t.Fatal(len(ask.Offsets), err)
		}
		var reads atomic.Int64
		s.fs.FailIf(func(op simdisk.Op) bool {
			if op.Kind == simdisk.OpRead && strings.HasSuffix(op.Name, ".seg") {
				reads.Add(1)
			}
			return false
		}, nil)
		if out, err := g.Backfiller.Serve(ask, nil); err != nil || out.GetMissing() || reads.Swap(0) != 1 {
			t.Errorf("it was not read once to be sent: %v, %v", out.GetMissing(), err)
		}
		if g.Backfiller.Verifier.VerifyLedgers(t.Context(), state, []ledger.ID{7},
			repair.Verification{Generation: g.Backfiller.Generation()}) != 0 || reads.Load() != 1 {
			t.Errorf("it was read %d times to be summed", reads.Load())
		}
		reads.Store(0)
		if wrong := g.Backfiller.Verifier.VerifyAll(t.Context(), 0); wrong != 0 || reads.Load() != 1 {
			t.Errorf("%d ledgers are wrong; it was read %d times for two ledgers", wrong, reads.Load())
		}
	})
}

// The log is emptied behind a snapshot while a ledger is summed: what is gone is not taken for damaged. It was, and all of the
// ledger was fetched anew.
func TestSumOfALogThatIsEmptied(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSolo(t, nil)
		s.create(7)
		s.serves(7, s.write(7, 0, 5))
		g := s.replica()
		_, x, thaw := g.FSM.Freeze()
		x.Tail[7][3].Index = 1000 // as if that record had gone
		thaw()
		state, before := g.FSM.View(), g.Backfiller.Generation()
		done := g.Backfiller.Replacing()
		if g.Backfiller.Verifier.VerifyLedgers(t.Context(), state, []ledger.ID{7}, repair.Verification{Generation: before}) != 0 {
			t.Error("entries are wrong that are not there any more")
		}
		done(true) // this wakes the backfiller, which may notice the missing record before the verifier does
		wrong := g.Backfiller.Verifier.VerifyLedgers(t.Context(), state, []ledger.ID{7}, repair.Verification{Generation: g.Backfiller.Generation()})
		if wrong == 0 && g.Backfiller.Missing() == 0 {
			t.Error("nobody has noticed that an entry is missing")
		}
	})
}

// A scrub that comes by before the log is applied again does not find a ledger, and must not end its quarantine for that.
func TestQuarantineSurvivesAnEarlyScrub(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSolo(t, nil)
		s.create(7)
		f := s.replica().Backfiller
		f.Verifier.Quarantine.Add(8)
		for _, applied := range []bool{false, true} {
			f.Replayed.Store(applied)
			f.Verifier.VerifyAll(t.Context(), 1<<40)
			if f.Verifier.Quarantine.Contains(8) == applied {
				t.Errorf("log applied: %t, ledger in doubt: %t", applied, applied)
			}
		}
	})
}
