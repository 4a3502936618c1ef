package relay

import (
	"context"
	"errors"
	"hash/crc64"
	"math"
	"slices"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/kafkalog/offsetlog"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/schemas/schemabridge"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/jobs"
)

// ErrDiffers says that the entries of an answer have not given the batches that the owner has.
var ErrDiffers = errors.New("the batches differ from those of the owner")

// Excerpts notes where the batches of a Fetch come from. A nil one notes nothing.
type Excerpts struct {
	List       []Excerpt
	NeedsBytes bool // the Fetch has stopped at an entry that is not stored as it was read
}

// Begin is called for each read of the log, and reports false if the Fetch must stop before its entries.
func (e *Excerpts) Begin(got *offsetlog.Fetched) bool {
	if e == nil || len(got.Entries) == 0 || got.IsGap() {
		return true
	}
	at, stored := got.Location()
	if stored {
		e.List = append(e.List, Excerpt{Location: at})
	}
	e.NeedsBytes = !stored
	return stored
}

// Took is called for each entry of that read which the Fetch gets past, and says whether it has given a batch.
func (e *Excerpts) Took(got *offsetlog.Fetched, hasBatch bool) {
	if e == nil || got.IsGap() {
		return
	}
	last := &e.List[len(e.List)-1]
	if !hasBatch {
		last.Skipped = append(last.Skipped, last.Count)
	}
	last.Count++
}

// batchHeaderSize covers a batch's offsets, its length and the checksum of its records.
const batchHeaderSize = 61

// Sum returns the checksum of batches for Answer.Sum.
func Sum(batches []ledger.Payload) (sum uint64) {
	table := crc64.MakeTable(crc64.ECMA) // made once
	for _, b := range batches {
		sum = crc64.Update(sum, table, b.Data[:min(len(b.Data), batchHeaderSize)])
	}
	return sum
}

// Storage is where a nearby broker reads the entries of excerpts.
type Storage struct {
	Bookies sharedlog.Bookies
	Archive sharedlog.Archive // nil: the broker has no object store
}

// Batches reads the batches that an answer names. marker converts the entries of Pulsar's producers. The caller releases the
// batches.
func (s Storage) Batches(ctx context.Context, a *Answer, marker *schemabridge.Marker) (batches []ledger.Payload, err error) {
	marker.Begin()
	marker.Compacted = a.Compacted
	for i := 0; i < len(a.Excerpts) && err == nil; i++ {
		err = s.each(ctx, &a.Excerpts[i], func(entry ledger.Payload) error {
			batch, err := batchOf(ctx, entry, marker)
			if err == nil {
				batch.Retain()
				batches = append(batches, batch)
			}
			return err
		})
	}
	if err == nil && Sum(batches) != a.Sum {
		err = ErrDiffers
	}
	if err != nil {
		Release(batches)
		return nil, err
	}
	return batches, nil
}

func batchOf(ctx context.Context, entry ledger.Payload, marker *schemabridge.Marker) (ledger.Payload, error) {
	if batch, ok := kafkabatch.Stored(entry.Data); ok {
		return ledger.Payload{Data: batch, Owner: entry.Owner}, nil
	}
	batch, err := marker.Fetched(ctx, entry.Data)
	return ledger.Payload{Data: batch}, err
}

// each visits the entries of an excerpt that have a batch.
func (s Storage) each(ctx context.Context, e *Excerpt, visit func(ledger.Payload) error) error {
	if len(e.Skipped) == e.Count {
		return nil
	}
	at := e.Location
	for done := 0; done < e.Count; {
		at.Entry = e.Entry + ledger.EntryID(done)
		entries, err := s.read(ctx, at, e.Count-done)
		for i := 0; i < len(entries) && err == nil; i++ {
			if _, skipped := slices.BinarySearch(e.Skipped, done+i); !skipped {
				err = visit(entries[i].Payload)
			}
		}
		ledger.ReleaseEntries(entries)
		if err := errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		done += len(entries)
	}
	return nil
}

// read leaves a read to itself when ctx ends. Its entries are released when they come.
func (s Storage) read(ctx context.Context, at sharedlog.Location, most int) ([]ledger.Entry, error) {
	var (
		entries  []ledger.Entry
		err      error
		answered = make(chan struct{})
	)
	at.Read(s.Bookies, s.Archive, ledger.Limits{Entries: most, Bytes: math.MaxInt32}, func(got []ledger.Entry, failed error) {
		entries, err = got, failed
		close(answered)
	})
	if jobs.Receive(ctx, answered) {
		return entries, err
	}
	go func() {
		<-answered
		ledger.ReleaseEntries(entries)
	}()
	return nil, ctx.Err()
}

// Release releases batches.
func Release(batches []ledger.Payload) {
	for _, b := range batches {
		b.Release()
	}
}
