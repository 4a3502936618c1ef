package datadir

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
)

func TestMain(m *testing.M) { storagetest.Main(m) }

// emptyData returns the options of a bookie whose data directory is empty.
func emptyData(t *testing.T, fs vfs.FS) settings.Options {
	t.Helper()
	o := settings.Options{
		DataDir: "/data", FS: fs, Journal: settings.JournalOptions{SegmentSize: 64 << 10, TailSize: storagetest.TailSize},
	}
	o.EnsureDefaults()
	if err := fs.MkdirAll(o.DataDir); err != nil {
		t.Fatal(err)
	}
	return o
}

func openAndClose(o settings.Options) error {
	j, err := OpenJournal(&o)
	if err != nil {
		return err
	}
	return j.Close()
}

// A crash between the journal and its mark, in the first start, is a first start again.
func TestJournalWithoutMark(t *testing.T) {
	fs := simdisk.NewMem()
	o := emptyData(t, fs)
	for range 2 {
		if err := openAndClose(o); err != nil {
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
	fs := simdisk.NewMem()
	var o [2]settings.Options
	begin := func(data, journal int) error {
		o := o[data]
		o.Journal.Dir = fmt.Sprintf("/%d/journal", journal)
		return openAndClose(o)
	}
	for i := range o {
		o[i] = settings.Options{
			DataDir: fmt.Sprintf("/%d", i), FS: fs, Journal: settings.JournalOptions{
				SegmentSize: 64 << 10, TailSize: storagetest.TailSize,
			},
		}
		o[i].EnsureDefaults()
		if err := errors.Join(fs.MkdirAll(o[i].DataDir), begin(i, i)); err != nil {
			t.Fatal(err)
		}
	}
	for _, mark := range [][]byte{nil, {}, []byte("rot"), []byte("twelve bytes")} {
		if mark != nil {
			if err := WriteFile(fs, "/0/"+journalFile, mark); err != nil {
				t.Fatal(err)
			}
		}
		for range 2 {
			if err := begin(0, 0); err != nil {
				t.Errorf("its own journal, mark %q: %v", mark, err)
			}
		}
		if err := begin(0, 1); !errors.Is(err, fault.ErrDamaged) {
			t.Errorf("another's journal, mark %q: %v", mark, err)
		}
	}
}

// So it is when the disk does not say for a moment whose journal it is.
func TestUnreadJournalOfAnotherIsRefused(t *testing.T) {
	fs := simdisk.NewInject(simdisk.NewMem())
	o := emptyData(t, fs)
	if err := errors.Join(openAndClose(o), WriteFile(fs, "/data/"+journalFile, journalID(4711).encode())); err != nil {
		t.Fatal(err)
	}
	opened := false
	fs.FailIf(func(op simdisk.Op) bool {
		opened = opened || op.Kind == simdisk.OpLock
		return op.Kind == simdisk.OpRead && strings.HasSuffix(op.Name, ".seg") && !opened
	}, vfs.ErrUnreadable)
	if j, err := OpenJournal(&o); !errors.Is(err, journal.ErrForeign) {
		t.Error("it is taken over: ", err, j.Close())
	}
}

// A bad sector under the mark is damage like any other: it is made again, and lies elsewhere then.
func TestUnreadableMark(t *testing.T) {
	mem := simdisk.NewMem()
	fs := simdisk.NewInject(mem)
	o := emptyData(t, fs)
	for range 2 {
		if err := openAndClose(o); err != nil {
			t.Fatal(err)
		}
		fs.FailIf(func(op simdisk.Op) bool { return op.Kind == simdisk.OpRead && op.Name == journalFile }, vfs.ErrUnreadable)
	}
	fs.Heal()
	if m, there, err := ReadJournalID(mem, o.DataDir); m == 0 || !there || err != nil {
		t.Error(m, there, err)
	}
}

// Nobody can read the id of a journal, for a moment or for good. It keeps the one that is in the mark: with another one it could
// not be opened any more once its old segments can be read again.
func TestJournalWhoseIDIsNotRead(t *testing.T) {
	t.Parallel() // it waits for the disk to read again
	fs := simdisk.NewInject(simdisk.NewMem())
	o := emptyData(t, fs)
	for range 3 {
		if err := openAndClose(o); err != nil {
			t.Fatal(err)
		}
		o.Journal.LoseEnd = !o.Journal.LoseEnd
		if o.Journal.LoseEnd {
			fs.FailIf(func(op simdisk.Op) bool {
				return op.Kind == simdisk.OpOpen && strings.HasSuffix(op.Name, ".seg")
			}, vfs.ErrUnreadable)
		} else {
			fs.Heal()
		}
	}
}

// So it does when the header that had the id is damaged, wherever the power goes.
func TestJournalWhoseIDIsDamaged(t *testing.T) {
	mem := simdisk.NewMem()
	o := emptyData(t, mem)
	j, err := OpenJournal(&o)
	if err == nil {
		err = errors.Join(j.Group(1).SetStable([]byte("vote"), []byte("a")), j.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	storagetest.Overwrite(t, mem, "/data/journal/"+journal.SegmentName(1), 0)
	for n, begun := int64(1), false; !begun; n++ {
		disk := mem.Crash(0)
		disk.PowerOffAfter(n)
		o.FS = disk
		if j, err := OpenJournal(&o); err == nil {
			begun = true
			_ = j.Close() // there may be no power
		}
		o.FS = disk.Crash(uint64(n))
		if err := openAndClose(o); err != nil {
			t.Errorf("power lost after %d changes: %v", n, err)
		}
	}
}
