package entrycache

import (
	"errors"

	"geminga/pkg/log/logerror"
	"geminga/pkg/storage/ledger"
)

// ExpectReads adds one expected read for each position that is cached.
func (c *Cache) ExpectReads(ps []ledger.Position) {
	c.visit(ps, func(b *block, p ledger.Position) bool {
		if b != nil && b.present&(1<<(p.Entry%blockSize)) != 0 {
			b.expectedReads++
			b.postponed = true
		}
		return true
	})
}

// Has reports that an entry is cached.
func (c *Cache) Has(p ledger.Position) (found bool) {
	c.visit([]ledger.Position{p}, func(b *block, _ ledger.Position) bool {
		found = b != nil && b.present&(1<<(p.Entry%blockSize)) != 0
		return false
	})
	return found
}

// visit calls f with each position and its block, or nil, under the shard's lock, until f returns false. Consecutive
// positions in one block share a map lookup.
func (c *Cache) visit(ps []ledger.Position, f func(*block, ledger.Position) bool) {
	var locked *shard
	var b *block
	for _, p := range ps {
		key := blockKey{p.Ledger, int64(p.Entry) / blockSize}
		if s := c.shard(p.Ledger); s != locked {
			if locked != nil {
				locked.mu.Unlock()
			}
			s.mu.Lock()
			locked, b = s, nil
		}
		if b == nil || b.key != key {
			b = locked.blocks[key]
		}
		if !f(b, p) {
			break
		}
	}
	if locked != nil {
		locked.mu.Unlock()
	}
}

// LookupAt appends the entries at ps, retained for the caller, and stops at the first miss.
func (c *Cache) LookupAt(out []ledger.Entry, ps []ledger.Position) []ledger.Entry {
	was, size, now := len(out), 0, c.Now()
	c.visit(ps, func(b *block, p ledger.Position) bool {
		at := p.Entry % blockSize
		if b == nil || b.present&(1<<at) == 0 {
			return false
		}
		payload := b.payloads[at]
		size += len(payload.Data)
		b.expectedReads, b.usedAt = max(0, b.expectedReads-1), now
		payload.Retain()
		out = append(out, ledger.Entry{Position: p, Payload: payload})
		return true
	})
	c.counts.hits.Add(int64(len(out) - was))
	c.counts.hitBytes.Add(int64(size))
	return out
}

// Span is a range of entries of one ledger to look up, within limits.
type Span struct {
	Ledger      ledger.ID
	First       ledger.EntryID
	Max         ledger.Limits
	StrictBytes bool // max.Bytes applies to the first entry too
}

// Lookup appends consecutive entries from want.first on, retained for the caller, and stops at the first miss or limit.
func (c *Cache) Lookup(out []ledger.Entry, want Span) []ledger.Entry {
	s, was, now := c.shard(want.Ledger), len(out), c.Now()
	size := 0
	s.mu.Lock()
	var b *block
	for i := range want.Max.Entries {
		e := int64(want.First) + int64(i)
		if b == nil || e%blockSize == 0 {
			if b = s.blocks[blockKey{want.Ledger, e / blockSize}]; b == nil {
				break
			}
		}
		if b.present&(1<<(e%blockSize)) == 0 {
			break
		}
		p := b.payloads[e%blockSize]
		if size+len(p.Data) > want.Max.Bytes && (i > 0 || want.StrictBytes) {
			break
		}
		size += len(p.Data)
		b.expectedReads, b.usedAt = max(0, b.expectedReads-1), now
		p.Retain()
		out = append(out, ledger.Entry{Position: ledger.Position{Ledger: want.Ledger, Entry: ledger.EntryID(e)}, Payload: p})
	}
	s.mu.Unlock()
	c.counts.hits.Add(int64(len(out) - was))
	c.counts.hitBytes.Add(int64(size))
	return out
}

// Verify returns the error of a read, which is also one if its entries are not the start of the span.
func (s Span) Verify(entries []ledger.Entry, err error) error {
	if err != nil {
		return err
	}
	if len(entries) == 0 || len(entries) > s.Max.Entries {
		return errors.Join(ledger.ErrUnreadable, logerror.ErrBadResponse)
	}
	for i, e := range entries {
		if (e.Position != ledger.Position{Ledger: s.Ledger, Entry: s.First + ledger.EntryID(i)}) {
			return errors.Join(ledger.ErrUnreadable, logerror.ErrBadResponse)
		}
	}
	return nil
}
