package datadir

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/vfs"
)

// journalFile records that the data directory has a journal, and its id. The journal's disk may be lost, unmounted or swapped:
// with a new or foreign journal the bookie would silently forget its votes and acknowledged entries.
//
//	                        journal is there           another journal is there    none is there
//	no journalFile          first start that crashed   taken over                  first start
//	journalFile             any other start            refused                     refused
const journalFile = "journal.begun"

// OpenJournal opens the journal. It creates one only at the first start of a data directory.
func OpenJournal(o *settings.Options) (*journal.Journal, error) {
	want, recorded, err := ReadJournalID(o.FS, o.DataDir)
	if err != nil {
		return nil, err
	}
	present, err := want.Find(o.FS, o.Journal.Dir)
	if err != nil {
		return nil, err
	}
	if recorded && !present {
		return nil, fmt.Errorf("%w: it is gone; mount or name the directory that holds it. "+
			"A bookie that lost its journal comes back under a new id", fault.ErrDamaged)
	}
	j, err := journal.Open(journal.Options{
		ID: uint64(want), Dir: o.Journal.Dir, FS: o.FS, SegmentSize: o.Journal.SegmentSize, SyncData: !o.Journal.NoSync,
		Buffered:      o.Journal.Buffered,
		WriteDeadline: o.Journal.WriteTimeout, MaxGroupWait: o.Journal.MaxGroupWait, LoseEnd: o.Journal.LoseEnd,
		KeepWaiting:   o.KeepWaiting,
		ReadRetryTime: o.Journal.WriteTimeout, // a slow disk is slow for reads too
		Logger:        o.Logger, MeterProvider: o.MeterProvider, TailSize: o.Journal.TailSize,
	})
	if err != nil || want != 0 {
		return j, err
	}
	id, _, err := journal.Exists(o.FS, o.Journal.Dir)
	if err == nil {
		err = WriteFile(o.FS, filepath.Join(o.DataDir, journalFile), journalID(id).encode())
	}
	if recorded { // the file exists, and only its id could not be restored
		return j, nil
	}
	return j, err
}

// journalID is the journal id in journalFile; 0 if unknown.
type journalID uint64

// ReadJournalID reads journalFile, if it exists. A damaged one reads as 0 and is written again.
func ReadJournalID(fs vfs.FS, dir string) (m journalID, present bool, err error) {
	b, err := ReadFile(fs, filepath.Join(dir, journalFile))
	if errors.Is(err, os.ErrNotExist) {
		return 0, false, nil
	}
	if err != nil && !errors.Is(err, vfs.ErrUnreadable) {
		return 0, false, err
	}
	if len(b) == 12 {
		m = journalID(binary.BigEndian.Uint64(b))
	}
	if !bytes.Equal(b, m.encode()) {
		m = 0
	}
	return m, true, nil
}

func (m journalID) encode() []byte {
	b := binary.BigEndian.AppendUint64(nil, uint64(m))
	return binary.BigEndian.AppendUint32(b, ledger.Checksum(b))
}

// Find reports whether dir holds a journal, and returns an error for that of another data directory. Unknown ids pass.
func (m journalID) Find(fs vfs.FS, dir string) (bool, error) {
	id, present, err := journal.Exists(fs, dir)
	if err != nil || m == 0 || id == 0 || m == journalID(id) {
		return present, err
	}
	return present, fmt.Errorf("%w: it is that of another data directory; mount or name the one that belongs to this",
		fault.ErrDamaged)
}
