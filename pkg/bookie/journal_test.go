package bookie

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"geminga/pkg/journal"
	"geminga/pkg/ledger"
	"geminga/pkg/vfs"
	"geminga/rpc/bookiepb"
)

// A bookie whose journal is gone, while its identity is still there, does not begin another one: its replicas would vote
// again in terms in which they have voted, and count for entries that they do not have.
func TestLostJournalIsNotBegunAgain(t *testing.T) {
	c := newCluster(t, 1, nil)
	b := c.nodes["a"]
	c.want(c.execute(1, ledger.Command{Op: ledger.OpCreate, Ledger: 7, Epoch: 1}), bookiepb.Code_OK, -1)
	c.stop("a")
	c.start("a", listen(t, b.addr)) // with the journal it starts again
	c.ready("a")
	c.stop("a")

	names, err := b.disk.List("/data/journal")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if err := b.disk.Remove("/data/journal/" + name); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 { // the refusal leaves nothing behind that would pass for a journal
		l := listen(t, b.addr)
		_, err = Open(context.Background(), c.options(b, l))
		if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "new id") {
			t.Errorf("without its journal: %v", err)
		}
	}
}

// emptyData returns the options of a bookie whose data directory is empty.
func emptyData(t *testing.T, fs vfs.FS) Options {
	t.Helper()
	o := Options{DataDir: "/data", FS: fs, Journal: JournalOptions{SegmentSize: 64 << 10, tailSize: testTail}}
	o.EnsureDefaults()
	if err := fs.MkdirAll(o.DataDir); err != nil {
		t.Fatal(err)
	}
	return o
}

// A crash between the journal and its mark, in the first start, is a first start again.
func TestJournalWithoutMark(t *testing.T) {
	fs := vfs.NewMem()
	o := emptyData(t, fs)
	for range 2 {
		j, err := beginJournal(&o)
		if err != nil {
			t.Fatal(err)
		}
		if err := j.Close(); err != nil {
			t.Fatal(err)
		}
		if err := fs.Remove("/data/" + journalFile); err != nil {
			t.Fatal(err)
		}
	}
}

// The journal of another bookie is refused, wherever it came from: it has another's votes. A mark that is damaged, or of an
// earlier build, is made again.
func TestJournalOfAnotherIsRefused(t *testing.T) {
	fs := vfs.NewMem()
	var o [2]Options
	begin := func(data, journal int) error {
		o := o[data]
		o.Journal.Dir = fmt.Sprintf("/%d/journal", journal)
		j, err := beginJournal(&o)
		if err != nil {
			return err
		}
		return j.Close()
	}
	for i := range o {
		o[i] = Options{DataDir: fmt.Sprintf("/%d", i), FS: fs, Journal: JournalOptions{SegmentSize: 64 << 10, tailSize: testTail}}
		o[i].EnsureDefaults()
		if err := errors.Join(fs.MkdirAll(o[i].DataDir), begin(i, i)); err != nil {
			t.Fatal(err)
		}
	}
	for _, mark := range [][]byte{nil, {}, []byte("rot"), []byte("twelve bytes")} {
		if mark != nil {
			if err := writeFile(fs, "/0/"+journalFile, mark); err != nil {
				t.Fatal(err)
			}
		}
		for range 2 {
			if err := begin(0, 0); err != nil {
				t.Errorf("its own journal, mark %q: %v", mark, err)
			}
		}
		if err := begin(0, 1); !errors.Is(err, ErrDamaged) {
			t.Errorf("another's journal, mark %q: %v", mark, err)
		}
	}
}

// So it is when the disk does not say for a moment whose journal it is.
func TestUnreadJournalOfAnotherIsRefused(t *testing.T) {
	fs := vfs.NewInject(vfs.NewMem())
	o := emptyData(t, fs)
	j, err := beginJournal(&o)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(j.Close(), writeFile(fs, "/data/"+journalFile, journalMark(4711).encode())); err != nil {
		t.Fatal(err)
	}
	opened := false
	fs.FailIf(func(op vfs.Op) bool {
		opened = opened || op.Kind == vfs.OpLock
		return op.Kind == vfs.OpRead && strings.HasSuffix(op.Name, ".seg") && !opened
	}, vfs.ErrUnreadable)
	if j, err := beginJournal(&o); !errors.Is(err, journal.ErrForeign) {
		t.Error("it is taken over: ", err, j.Close())
	}
}

// A bad sector under the mark is damage like any other: it is made again, and lies elsewhere then.
func TestUnreadableMark(t *testing.T) {
	mem := vfs.NewMem()
	fs := vfs.NewInject(mem)
	o := emptyData(t, fs)
	for range 2 {
		j, err := beginJournal(&o)
		if err != nil {
			t.Fatal(err)
		}
		if err := j.Close(); err != nil {
			t.Fatal(err)
		}
		fs.FailIf(func(op vfs.Op) bool { return op.Kind == vfs.OpRead && op.Name == journalFile }, vfs.ErrUnreadable)
	}
	fs.Heal()
	if m, there, err := readMark(mem, o.DataDir); m == 0 || !there || err != nil {
		t.Error(m, there, err)
	}
}

// Nobody can read the id of a journal, for a moment or for good. It keeps the one that is in the mark: with another one it could not be
// opened any more once its old segments can be read again.
func TestJournalWhoseIDIsNotRead(t *testing.T) {
	t.Parallel() // it waits for the disk to read again
	fs := vfs.NewInject(vfs.NewMem())
	o := emptyData(t, fs)
	for range 3 {
		j, err := beginJournal(&o)
		if err == nil {
			err = j.Close()
		}
		if err != nil {
			t.Fatal(err)
		}
		if o.Journal.loseEnd = !o.Journal.loseEnd; o.Journal.loseEnd {
			fs.FailIf(func(op vfs.Op) bool { return op.Kind == vfs.OpOpen && strings.HasSuffix(op.Name, ".seg") }, vfs.ErrUnreadable)
		} else {
			fs.Heal()
		}
	}
}

// So it does when the header that had the id is damaged, wherever the power goes.
func TestJournalWhoseIDIsDamaged(t *testing.T) {
	mem := vfs.NewMem()
	o := emptyData(t, mem)
	j, err := beginJournal(&o)
	if err == nil {
		err = errors.Join(j.Group(1).SetStable([]byte("vote"), []byte("a")), j.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	f, err := mem.Open("/data/journal/" + journal.SegmentName(1))
	if err == nil {
		_, err = f.WriteAt([]byte("rotten"), 0)
	}
	if err = errors.Join(err, f.Sync()); err != nil {
		t.Fatal(err)
	}
	for n, begun := int64(1), false; !begun; n++ {
		disk := mem.Crash(0)
		disk.PowerOffAfter(n)
		o.FS = disk
		if j, err := beginJournal(&o); err == nil {
			begun = true
			_ = j.Close() // there may be no power
		}
		o.FS = disk.Crash(uint64(n))
		j, err := beginJournal(&o)
		if err != nil {
			t.Errorf("power lost after %d changes: %v", n, err)
			continue
		}
		if err := j.Close(); err != nil {
			t.Error(err)
		}
	}
}

// Who gives a slow disk more time for a write gets it everywhere: for the metadata, and before a leader is taken for one that stands
// still.
func TestSlowDisksHaveTime(t *testing.T) {
	o := Options{Journal: JournalOptions{WriteTimeout: time.Minute}}
	o.EnsureDefaults()
	if got := boltDeadline(&o); got < o.Journal.WriteTimeout {
		t.Errorf("the metadata have %s", got)
	}
	if o.StallTimeout <= o.Journal.WriteTimeout {
		t.Errorf("a leader has %s", o.StallTimeout)
	}
}
