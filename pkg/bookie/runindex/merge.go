package runindex

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"geminga/pkg/bookie/fault"
	"geminga/pkg/ledger"
)

// Cursor walks through the runs of a layer or of a tail, by ledger and first entry.
type Cursor struct {
	id ledger.ID
	at Run

	layer *Layer
	block int // the next one
	dec   blockDecoder
	buf   []byte

	tail map[ledger.ID][]Run
	ids  []ledger.ID // not begun yet
	runs []Run       // of id, not visited yet

	done bool
	Err  error
}

// Cursor starts at the layer's first run.
func (l *Layer) Cursor() *Cursor {
	c := &Cursor{layer: l}
	c.next()
	return c
}

// TailCursor starts at the first run of a tail.
func TailCursor(tail map[ledger.ID][]Run) *Cursor {
	c := &Cursor{tail: tail, ids: slices.Sorted(maps.Keys(tail))}
	c.next()
	return c
}

func (c *Cursor) valid() bool { return !c.done }

func (c *Cursor) next() {
	if c.layer == nil {
		c.nextOfTail()
		return
	}
	for !c.dec.next() {
		if c.dec.bad {
			c.Err = fmt.Errorf("%w: index %s, block %d", fault.ErrDamaged, c.layer.Name, c.block-1)
		}
		if c.Err != nil || c.block == len(c.layer.dir) {
			c.done = true
			return
		}
		b, err := c.layer.ReadBlock(c.block, c.buf)
		if err != nil {
			c.Err, c.done = err, true
			return
		}
		c.buf, c.dec = b[:0], decodeBlock(b)
		c.block++
	}
	c.id, c.at = c.dec.ledger, c.dec.run
}

func (c *Cursor) nextOfTail() {
	for len(c.runs) == 0 {
		if len(c.ids) == 0 {
			c.done = true
			return
		}
		c.id, c.runs, c.ids = c.ids[0], c.tail[c.ids[0]], c.ids[1:]
	}
	c.at, c.runs = c.runs[0], c.runs[1:]
}

// Merge visits the live runs of all sources, by ledger and first entry. last returns a ledger's end, or false if it is
// deleted. Sources are oldest first; a newer one hides the older ones from its first entry of a ledger on.
func Merge(sources []*Cursor, last func(ledger.ID) (ledger.EntryID, bool), visit func(ledger.ID, Run) error) error {
	for id, some := lowest(sources); some; id, some = lowest(sources) {
		end, exists := last(id)
		if !exists {
			end = ledger.NoEntry
		}
		for i, c := range sources {
			if err := c.visit(id, min(end, lastVisible(sources[i+1:], id)), visit); err != nil {
				return err
			}
		}
	}
	for _, c := range sources {
		if c.Err != nil {
			return c.Err
		}
	}
	return nil
}

// visit visits a ledger's runs up to last and skips the rest.
func (c *Cursor) visit(id ledger.ID, last ledger.EntryID, visit func(ledger.ID, Run) error) error {
	for ; c.valid() && c.id == id; c.next() {
		if c.at.First > last {
			continue
		}
		if err := visit(id, c.at.Clipped(last)); err != nil {
			return err
		}
	}
	return nil
}

// lastVisible returns the last entry of a ledger that newer sources do not hide.
func lastVisible(newer []*Cursor, id ledger.ID) ledger.EntryID {
	limit := ledger.EntryID(math.MaxInt64)
	for _, c := range newer {
		if c.valid() && c.id == id {
			limit = min(limit, c.at.First-1)
		}
	}
	return limit
}

func lowest(sources []*Cursor) (id ledger.ID, some bool) {
	for _, c := range sources {
		if c.valid() && (!some || c.id < id) {
			id, some = c.id, true
		}
	}
	return id, some
}
