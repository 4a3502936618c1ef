package archive

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"geminga/pkg/backups/objectstore"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/storage/ledger"
)

// Range is the entries of a ledger from First to before End.
type Range struct{ First, End ledger.EntryID }

// Damage is the error for a series whose store answers, but does not return all entries of a ledger.
type Damage struct {
	// Ranges are what Rewrite has to store again. There are none if every object is intact, and they hold other entries than the
	// ledger had. Another backup may need those, so they must not be overwritten.
	Ranges []Range
	reason error // for the first range
}

func (d *Damage) Error() string { return d.reason.Error() }

// Unwrap returns ErrDamaged or ErrIncomplete.
func (d *Damage) Unwrap() error { return d.reason }

func (d *Damage) add(r Range, reason error) {
	d.Ranges = append(d.Ranges, r)
	if d.reason == nil {
		d.reason = reason
	}
}

// IsDamage reports that an error is about an object that is damaged or missing. Any other error of a store may pass.
func IsDamage(err error) bool {
	return errors.Is(err, ErrDamaged) || errors.Is(err, ErrIncomplete) || errors.Is(err, objectstore.ErrNotFound)
}

// Verify reads all parts of a ledger past the cache. It checks every block, and the Sum of the ledger's Copy if that has one.
// progress gets the size of each part after its request has ended, and so may wait.
func Verify(ctx context.Context, store objectstore.Store, l *ledgerlist.Ledger, progress func(bytes int64)) error {
	ls := Listing{}
	if err := ls.List(ctx, store, SeriesOf(l).Prefix()); err != nil {
		return err
	}
	return ls.Verify(ctx, store, l, progress)
}

// Verify is the function of that name for a caller that has listed the store already.
func (ls Listing) Verify(ctx context.Context, store objectstore.Store, l *ledgerlist.Ledger, progress func(bytes int64)) error {
	var damage Damage
	v := verifier{ledger: l}
	for _, p := range ls.cover(l) {
		entries := Range{p.first, min(p.end, ledger.EntryID(l.Entries))}
		if p.missing() {
			damage.add(entries, p.errMissing(l))
			continue
		}
		err := v.readPart(ctx, store, p)
		progress(p.bytes)
		if IsDamage(err) {
			damage.add(entries, err)
		} else if err != nil {
			return err
		}
	}
	if damage.reason == nil && l.Copy.Sum != 0 && l.Copy.Sum != v.sum {
		damage.reason = fmt.Errorf("%w: %s has other entries than were uploaded for this list", ErrDamaged, SeriesOf(l).Prefix())
	}
	if damage.reason != nil {
		return &damage
	}
	return nil
}

// verifier computes the Sum of a ledger from its parts, which may overlap.
type verifier struct {
	ledger *ledgerlist.Ledger
	next   ledger.EntryID
	sum    uint32
}

func (v *verifier) readPart(ctx context.Context, store objectstore.Store, p part) error {
	body, err := store.Get(ctx, p.key, 0, 0)
	if errors.Is(err, objectstore.ErrNotFound) {
		return fmt.Errorf("%w: %s", ErrIncomplete, p.key)
	}
	if err != nil {
		return err
	}
	defer body.Close()
	from := bufio.NewReader(body)
	head, err := from.Peek(int(min(p.bytes, int64(maxHeaderBytes))))
	if err != nil {
		return fmt.Errorf("%s: %w", p.key, err)
	}
	blocks, err := decodeIndex(head, v.ledger, p)
	if err != nil {
		return err
	}
	if _, err := from.Discard(int(blocks[0].offset)); err != nil {
		return fmt.Errorf("%s: %w", p.key, err)
	}
	for i := 0; i < len(blocks) && int64(blocks[i].first) < v.ledger.Entries; i++ {
		data, err := readBlock(from, p.key, &blocks[i])
		if err != nil {
			return err
		}
		v.add(&blocks[i], data)
	}
	return nil
}

func (v *verifier) add(b *block, data *blockData) {
	first := max(v.next, b.first)
	end := min(b.end(), ledger.EntryID(v.ledger.Entries))
	if first < end {
		v.sum = extendSum(v.sum, data.bytes[data.start(first-b.first):data.start(end-b.first)])
		v.next = end
	}
}

// extendSum adds entries to a Copy's Sum, in the form that a block has them. It uses another polynomial than the checksums inside
// the entries and the blocks, so that it does not share their blind spots.
func extendSum(sum uint32, encoded []byte) uint32 { return crc32.Update(sum, crc32.IEEETable, encoded) }

// SumOf returns the Sum that a Copy of a ledger would have if it were uploaded from a source.
func SumOf(ctx context.Context, l *ledgerlist.Ledger, source Source) (sum uint32, _ error) {
	var length []byte
	for next := ledger.EntryID(0); int64(next) < l.Entries; {
		entries, err := source.read(ctx, l, next)
		if err != nil {
			return 0, err
		}
		for _, e := range entries {
			length = binary.AppendUvarint(length[:0], uint64(len(e.Payload.Data)))
			sum = extendSum(extendSum(sum, length), e.Payload.Data)
		}
		next += ledger.EntryID(len(entries))
		ledger.ReleaseEntries(entries)
	}
	return sum, nil
}

// Rewrite stores a range of a Damage again, under the keys that it had. That repairs every list and every backup that names the
// series. The caller must know that the source has the same entries.
func Rewrite(ctx context.Context, store objectstore.Store, l ledgerlist.Ledger, r Range, source Source) (bytes int64, _ error) {
	l.Entries = int64(r.End)
	upload := Upload{Store: store, Ledger: l, From: r.First, Source: source}
	return upload.Run(ctx)
}
