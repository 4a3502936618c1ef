package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"geminga/pkg/backups/objectstore"
	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/log/entrycache"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/storage/ledger"
)

// Source returns entries of a ledger from first on: at least one, within the limits. The caller releases them.
type Source func(ctx context.Context, first ledger.EntryID, max ledger.Limits) ([]ledger.Entry, error)

// SourceError marks an error of an upload as one of its source, and not of the store that it writes to.
type SourceError struct{ error }

// Unwrap returns the error of the source.
func (e SourceError) Unwrap() error { return e.error }

// read returns some entries of a ledger from next on, and checks that they are the ones that were asked for.
func (s Source) read(ctx context.Context, l *ledgerlist.Ledger, next ledger.EntryID) ([]ledger.Entry, error) {
	want := entrycache.Span{
		Ledger: l.ID, First: next, Max: ledger.Limits{Entries: int(min(l.Entries-int64(next), 1<<14)), Bytes: 2 << 20},
	}
	entries, err := s(ctx, next, want.Max)
	if err = want.Verify(entries, err); err != nil {
		ledger.ReleaseEntries(entries)
		return nil, SourceError{fmt.Errorf("read ledger %d: %w", l.ID, err)}
	}
	return entries, nil
}

// Upload is the writing of a ledger's entries, from From on, to the series of its Copy. The Copy's Sum must be that of the entries
// before From.
type Upload struct {
	Store    objectstore.Store
	Ledger   ledgerlist.Ledger
	From     ledger.EntryID
	Source   Source
	Progress func(bytes int64) // gets the payload bytes of each part when that is verified; may be nil
}

// Run writes one part at a time and reads it back, so it holds one part in memory. It returns the size of the payloads, and
// completes u.Ledger.Copy.
func (u *Upload) Run(ctx context.Context) (bytes int64, _ error) {
	var w partWriter
	for next := u.From; int64(next) < u.Ledger.Entries; next += ledger.EntryID(w.entries) {
		w.begin(next)
		size, err := u.fill(ctx, &w)
		if err == nil {
			err = PutVerified(ctx, u.Store, SeriesOf(&u.Ledger).Prefix()+partName(next, w.entries), w.finish(&u.Ledger))
		}
		if err != nil {
			return bytes, err
		}
		bytes += size
		u.Ledger.Copy.Sum = extendSum(u.Ledger.Copy.Sum, w.encoded())
		if u.Progress != nil {
			u.Progress(size)
		}
	}
	return bytes, nil
}

func (u *Upload) fill(ctx context.Context, w *partWriter) (bytes int64, _ error) {
	for !w.full() && int64(w.first)+w.entries < u.Ledger.Entries {
		entries, err := u.Source.read(ctx, &u.Ledger, w.first+ledger.EntryID(w.entries))
		if err != nil {
			return 0, err
		}
		u.noteEnds(entries)
		for i := 0; i < len(entries) && !w.full(); i++ {
			w.add(entries[i].Payload.Data)
			bytes += int64(len(entries[i].Payload.Data))
		}
		ledger.ReleaseEntries(entries)
	}
	return bytes, nil
}

// noteEnds keeps what clients ask of a ledger's first and last entry, so that they get an answer while the store is down.
func (u *Upload) noteEnds(entries []ledger.Entry) {
	c, first, last := &u.Ledger.Copy, &entries[0], &entries[len(entries)-1]
	if first.Position.Entry == 0 {
		c.FirstOffset, _, c.HasOffset = kafkabatch.Offsets(first.Payload.Data)
	}
	data := last.Payload.Data
	if int64(last.Position.Entry) == u.Ledger.Entries-1 && entryformat.Stamp(data) == nil && !entryformat.IsMarker(data) {
		c.Last = ledgerlist.LastMessage{Entries: u.Ledger.Entries, BatchIndex: entryformat.LastBatchIndex(data)}
	}
}

// PutVerified stores an object, and succeeds only when the store has returned the same bytes.
func PutVerified(ctx context.Context, store objectstore.Store, key string, data []byte) error {
	if err := store.Put(ctx, key, data); err != nil {
		return err
	}
	body, err := store.Get(ctx, key, 0, 0)
	if err != nil {
		return err
	}
	defer body.Close()
	buffer := make([]byte, min(len(data)+1, 256<<10))
	for {
		n, err := body.Read(buffer)
		if !bytes.HasPrefix(data, buffer[:n]) || errors.Is(err, io.EOF) && n != len(data) {
			return fmt.Errorf("%w: %s is read back with other bytes than were written", ErrDamaged, key)
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
		data = data[n:]
	}
}
